/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_ignore.c - the first line is a path, the rest a .gitignore. Matching must end in reasonable time, and give the
 * same result when both the rules and the path are one folder deeper. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "cli/program/ignore.h"
#include "common/buf.h"

#define FOLDER "sub/"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char         *text = size ? strndup((const char *)data, size) : xstrdup(""), *rest = text;
    const char   *path = strsep(&rest, "\n");
    struct buf    deeper_path = {0};
    struct ignore top = {0}, deeper = {0};

    while (rest) {
        const char *line = strsep(&rest, "\n");

        ignore_add(&top, line, "");
        ignore_add(&deeper, line, FOLDER);
    }
    buf_printf(&deeper_path, FOLDER "%s", path);
    for (int is_folder = 0; is_folder < 2; is_folder++)
        if (ignore_has(&top, path, is_folder) != ignore_has(&deeper, deeper_path.data, is_folder))
            abort();
    ignore_free(&top);
    ignore_free(&deeper);
    buf_free(&deeper_path);
    free(text);
    return 0;
}
