/* SPDX-License-Identifier: Apache-2.0 */
/* hold MIB SECONDS - uses this much memory for this time, or until SIGUSR1, and then prints "held".
 *
 * Once it has all the memory, the name of its process is holds-MIB. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

static void end_sleep(int number) { (void)number; }

int main(int argc, char **argv)
{
    char   name[16];
    size_t bytes;
    void  *memory;

    if (argc != 3)
        return 2;
    bytes = strtoul(argv[1], NULL, 10) << 20;
    memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    if (memory == MAP_FAILED) {
        perror("hold");
        return 1;
    }
    signal(SIGUSR1, end_sleep);
    snprintf(name, sizeof name, "holds-%s", argv[1]);
    prctl(PR_SET_NAME, name);
    sleep((unsigned)strtoul(argv[2], NULL, 10));
    munmap(memory, bytes);
    puts("held");
    return 0;
}
