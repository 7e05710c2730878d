/* SPDX-License-Identifier: Apache-2.0 */
/* target.c - keeps the parameters in one buffer. Each is a mark, the name and a NUL; unless that is NO_VALUE, also
 * the value and a NUL. */
#include "api/http/target.h"

#include <string.h>

#include "common/net/url.h"

#define HAS_VALUE "="
#define HAS_NUL "0" /* a value with %00 */
#define NO_VALUE "&"

/* Changes text. */
static void put_unescaped(struct buf *list, char *text)
{
    for (char *plus = text; (plus = strchr(plus, '+'));)
        *plus = ' ';
    buf_append(list, text, url_unescape_text(text) + 1);
}

void target_take_query(char *target, struct buf *list)
{
    char *mark = strchr(target, '?');

    if (!mark)
        return;
    for (char *rest = mark + 1; rest && *rest;) {
        char *value = strsep(&rest, "&"), *name = strsep(&value, "=");

        buf_append(list, !value ? NO_VALUE : strstr(value, "%00") ? HAS_NUL : HAS_VALUE, 1);
        put_unescaped(list, name);
        if (value)
            put_unescaped(list, value);
    }
    mark[1] = 0;
}

bool target_next_param(const struct buf *list, size_t *at, struct target_param *out)
{
    bool has_value;

    if (*at == list->len)
        return false;
    out->has_nul = list->data[*at] == *HAS_NUL;
    has_value = list->data[(*at)++] != *NO_VALUE;
    out->name = list->data + *at;
    *at += strlen(out->name) + 1;
    out->value = has_value ? list->data + *at : NULL;
    *at += has_value ? strlen(out->value) + 1 : 0;
    return true;
}
