/* SPDX-License-Identifier: Apache-2.0 */
/* slow_sync.c - preloaded into Redis: a sync lasts as long as the file $SLOW_SYNC exists. */
#include <stdlib.h>
#include <unistd.h>

int fdatasync(int fildes)
{
    const char *path = getenv("SLOW_SYNC");

    while (path && access(path, F_OK) == 0)
        usleep(10000);
    return fsync(fildes);
}
