/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_quote.c - the input is a file name, a command's arguments and the text before {in}, separated by NUL bytes.
 * Quoting and checking the name must terminate, and leave that text unchanged. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/sys/quote.h"
#include "common/sys/unquoted.h"

#define WORDS_MAX 16

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf input = {0}, arg = {0};
    char      *words[WORDS_MAX + 1] = {0};
    size_t     count = 0;

    buf_text(&input, "/");
    buf_append(&input, data, size);
    buf_append(&input, "", 1);
    for (size_t at = 0; at < input.len && count < WORDS_MAX; at += strlen(input.data + at) + 1)
        words[count++] = xstrdup(input.data + at);
    if (count >= 2) {
        const char          *before = words[count - 1];
        struct unquoted_site site = {words + 1, count - 2, before, before, "1", true, false, &(size_t){0}};
        struct fault         why;

        buf_text(&arg, before);
        quote_path(words + 1, count - 2, &arg, words[0]);
        if (arg.len <= strlen(before) || memcmp(arg.data, before, strlen(before)) != 0)
            abort();
        if (unquoted_check(&site, words[0], &why) && !*why.detail)
            abort();
    }
    while (count)
        free(words[--count]);
    buf_free(&arg);
    buf_free(&input);
    return 0;
}
