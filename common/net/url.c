/* SPDX-License-Identifier: Apache-2.0 */
/* url.c - parses parts of URLs. */
#include "common/net/url.h"

#include <ctype.h>
#include <string.h>

#include "common/hex.h"

bool url_unescape(const char *p, const char *end, char *out, size_t size)
{
    bool is_valid = true;

    for (; p < end && size > 1; size--) {
        int high = *p == '%' && end - p >= 3 ? hex_value(p[1]) : -1, low = high >= 0 ? hex_value(p[2]) : -1;
        int byte = low >= 0 ? high * 16 + low : 0;

        is_valid &= byte || *p != '%';
        *out++ = byte ? (char)byte : *p;
        p += byte ? 3 : 1;
    }
    *out = 0;
    return is_valid && p == end;
}

size_t url_unescape_text(char *text)
{
    size_t len = strlen(text);

    (void)url_unescape(text, text + len, text, len + 1);
    return strlen(text);
}

int url_number(const char *p, const char *end, int max)
{
    int n = 0;

    if (p == end)
        return -1;
    for (; p < end; p++) {
        if (!isdigit((unsigned char)*p) || n > max / 10)
            return -1;
        n = n * 10 + (*p - '0');
    }
    return n <= max ? n : -1;
}

bool url_host(const char *p, const char *end, char *host, size_t size, int *port)
{
    const char *host_end, *rest;

    if (p < end && *p == '[') {
        host_end = memchr(p, ']', (size_t)(end - p));
        if (!host_end)
            return false;
        p++;
        rest = host_end + 1;
    } else {
        host_end = memchr(p, ':', (size_t)(end - p));
        if (!host_end)
            host_end = end;
        rest = host_end;
    }
    if (!url_unescape(p, host_end, host, size))
        return false;
    if (rest == end)
        return true;
    *port = *rest == ':' ? url_number(rest + 1, end, 65535) : -1;
    return *port > 0;
}
