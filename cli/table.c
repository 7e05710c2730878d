/* SPDX-License-Identifier: Apache-2.0 */
/* table.c - see the header. */
#include "cli/table.h"

#include <assert.h>
#include <locale.h>
#include <stdbool.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "common/text.h"

void table_init(struct table *t, int columns, unsigned right)
{
    assert(columns <= TABLE_COLUMNS_MAX);
    *t = (struct table){.columns = columns, .right = right};
}

void table_add(struct table *t, const char *fmt, ...)
{
    char    text[512];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    text_tame(text, strlen(text));
    if ((t->count & (t->count + 1)) == 0) /* 0, 1, 3, 7, ..: room for as many again and one */
        t->cells = xrealloc(t->cells, (2 * t->count + 1) * sizeof *t->cells);
    t->cells[t->count++] = xstrdup(text);
}

/* Of one character of len bytes. The output is UTF-8 whatever the user's locale; without C.UTF-8 the width is 1. */
static size_t width_beyond_ascii(const char *character, size_t len)
{
    static locale_t utf8; /* lives until the exit */
    locale_t        before;
    wchar_t         code;
    int             width;

    if (!utf8)
        utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
    before = uselocale(utf8);
    width = mbrtowc(&code, character, len, &(mbstate_t){}) == len ? wcwidth(code) : -1;
    uselocale(before);
    return width < 0 ? 1 : (size_t)width;
}

size_t table_width(const char *text, size_t len)
{
    size_t width = 0;

    for (size_t at = 0, count; at < len; at += count ? count : 1) {
        count = text_character(text + at, len - at);
        width += count > 1 ? width_beyond_ascii(text + at, count) : 1;
    }
    return width;
}

static size_t width_of(const char *cell) { return table_width(cell, strlen(cell)); }

static void pad(struct buf *out, size_t blanks)
{
    while (blanks--)
        buf_append(out, " ", 1);
}

void table_end(struct table *t, struct buf *out)
{
    size_t columns = (size_t)t->columns, widths[TABLE_COLUMNS_MAX] = {0};

    for (size_t i = 0; i < t->count; i++)
        if (width_of(t->cells[i]) > widths[i % columns])
            widths[i % columns] = width_of(t->cells[i]);
    for (size_t i = 0; i < t->count; i++) {
        size_t column = i % columns, blanks = widths[column] - width_of(t->cells[i]);
        bool   is_right = t->right >> column & 1, is_last = column + 1 == columns;

        pad(out, is_right ? blanks : 0);
        buf_text(out, t->cells[i]);
        pad(out, is_last ? 0 : (is_right ? 0 : blanks) + 2);
        if (is_last)
            buf_append(out, "\n", 1);
        free(t->cells[i]);
    }
    free(t->cells);
    *t = (struct table){.columns = t->columns, .right = t->right};
}
