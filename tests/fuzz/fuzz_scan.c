/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_scan.c - scans any bytes as a shell line, a shell script, code and a makefile. Every scan must end. */
#include <stdint.h>
#include <stdlib.h>

#include "cli/program/preflight/scan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    scan_fn *const  languages[] = {scan_shell, scan_code, scan_makefile};
    char           *text = xmemdup(size ? (const char *)data : "", size);
    struct mentions found = {0};

    /* The seeds name files beside this script, so that the scanners of local files run in any working directory. */
    struct scan script = {.found = &found, .is_in_script = true, .script = __FILE__, .knows_its_folder = true};

    mentions_add(&found, (const char *const[]){"sh", "-c", text, NULL});
    for (size_t i = 0; i < sizeof languages / sizeof *languages; i++)
        languages[i](script, text);
    mentions_fini(&found);
    free(text);
    return 0;
}
