/* SPDX-License-Identifier: Apache-2.0 */
/* result_line.c - cuts the text of `base64` out, parses the rest, and puts the text back as a string. */
#include "cli/results/result_line.h"

#include <stdbool.h>
#include <string.h>

#include "common/buf.h"

#define MEMBER "\"base64\":\""

/* Returns the offset of the member's text, or len. A run's `values` may have a member of the same name. */
static size_t find_text(const char *text, size_t len)
{
    int  depth = 0;
    bool is_quoted = false;

    for (size_t at = 0; at + strlen(MEMBER) <= len; at++) {
        if (!is_quoted && depth == 1 && !memcmp(text + at, MEMBER, strlen(MEMBER)))
            return at + strlen(MEMBER);
        if (text[at] == '"')
            is_quoted = !is_quoted;
        else if (is_quoted)
            at += text[at] == '\\';
        else
            depth += (text[at] == '{') - (text[at] == '}');
    }
    return len;
}

/* True for the digits of base64, and for some other characters that stand for themselves in a JSON string. */
static bool is_literal(char c) { return c >= '+' && c <= 'z' && c != '\\'; }

json_t *result_line_parse(const char *text, size_t len)
{
    size_t     from = find_text(text, len), to = from;
    struct buf rest = {0};
    json_t    *line;

    while (to < len && is_literal(text[to]))
        to++;
    if (to == len || text[to] != '"')
        return json_loadb(text, len, 0, NULL);
    buf_append(&rest, text, from);
    buf_append(&rest, text + to, len - to);
    line = json_loadb(rest.data, rest.len, 0, NULL);
    json_object_set_new(line, "base64", json_stringn_nocheck(text + from, to - from));
    buf_free(&rest);
    return line;
}
