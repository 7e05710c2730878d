/* SPDX-License-Identifier: Apache-2.0 */
/* proxies.c - parses MILLRACE_TRUSTED_PROXIES and the X-Forwarded headers. */
#include "api/http/proxies.h"

#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/textfile.h"

struct proxies {
    int            count;
    struct network networks[];
};

enum err proxies_read(const char *list, struct proxies **out, struct fault *why)
{
    char           *copy = xstrdup(list), *rest = copy, *word;
    struct proxies *p = NULL;
    enum err        e = ERR_OK;

    while (!e && (word = text_next_word(&rest))) {
        int count = p ? p->count : 0;

        p = xrealloc(p, sizeof *p + (size_t)(count + 1) * sizeof *p->networks);
        p->count = count + 1;
        if (!network_read(word, &p->networks[count]))
            e = fault_set(why, ERR_CONFIG,
                          "MILLRACE_TRUSTED_PROXIES has '%.60s'; it takes addresses and networks, such as 10.1.2.3 and "
                          "10.1.0.0/16",
                          word);
    }
    free(copy);
    if (e)
        proxies_free(p);
    else
        *out = p;
    return e;
}

void proxies_free(struct proxies *p) { free(p); }

bool proxies_trust(const struct proxies *p, const struct address *from)
{
    for (int i = 0; p && i < p->count; i++)
        if (network_has(&p->networks[i], from))
            return true;
    return false;
}

struct address proxies_client(const struct proxies *p, struct address from, char *forwarded)
{
    struct network next;

    while (proxies_trust(p, &from)) {
        char *comma = strrchr(forwarded, ','), *word = comma ? comma + 1 : forwarded;

        word += strspn(word, " \t");
        word[strcspn(word, " \t")] = '\0';
        if (strchr(word, '/') || !network_read(word, &next))
            break; /* also when the header is used up */
        from = next.first;
        *(comma ? comma : forwarded) = '\0';
    }
    return from;
}

const char *proxies_prefix(char *header)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/-._~%@:+=";
    char             *comma = strrchr(header, ','), *path = comma ? comma + 1 : header;
    size_t            len;

    path += strspn(path, " \t");
    len = strlen(path);
    while (len && path[len - 1] == '/')
        path[--len] = '\0';
    if (len && (*path != '/' || len > PREFIX_BYTES_MAX || strspn(path, allowed) != len))
        return NULL;
    return strstr(path, "//") ? NULL : path; /* a link that begins with two slashes leads to another host */
}
