/* SPDX-License-Identifier: Apache-2.0 */
/* url.c - redis://[[user]:password@]host[:port][/db], rediss://.. with TLS and, for a Redis on this
 * host, unix://[[user]:password@]/path[?db=N]; %-escapes in user and password. */
#include <string.h>

#include "common/store/internal.h"
#include "common/net/url.h"

static bool parse_login(const char *p, const char *end, struct redis_url *out)
{
    const char *colon = memchr(p, ':', (size_t)(end - p));

    if (!colon)
        return false;
    return url_unescape(p, colon, out->user, sizeof out->user) &&
           url_unescape(colon + 1, end, out->password, sizeof out->password);
}

static bool parse_host(const char *p, const char *end, struct redis_url *out)
{
    return url_host(p, end, out->host, sizeof out->host, &out->port) && *out->host;
}

/* /path or /path?db=N */
static bool parse_path(const char *p, struct redis_url *out)
{
    const char *query = strchr(p, '?'), *end = query ? query : p + strlen(p);

    out->port = 0;
    if (end == p || !url_unescape(p, end, out->host, sizeof out->host))
        return false;
    if (query)
        out->db = strncmp(query, "?db=", 4) == 0 ? url_number(query + 4, query + strlen(query), 1000000) : -1;
    return true;
}

enum err redis_url_parse(const char *text, const char *name, struct redis_url *out, struct fault *why)
{
    bool        is_unix = strncmp(text, "unix://", 7) == 0;
    bool        is_tls = strncmp(text, "rediss://", 9) == 0;
    const char *p = text + (is_unix ? 7 : is_tls ? 9 : 8), *slash, *end, *at = NULL;

    memset(out, 0, sizeof *out);
    out->port = 6379;
    out->is_tls = is_tls;
    if (!is_unix && !is_tls && strncmp(text, "redis://", 8) != 0)
        return fault_set(why, ERR_CONFIG, "%s must begin with redis://, rediss:// or unix://", name);
    slash = strchr(p, '/');
    end = slash ? slash : p + strlen(p);
    for (const char *q = p; q < end; q++)
        if (*q == '@')
            at = q;
    if ((at && !parse_login(p, at, out)) || (!is_unix && strchr(end, '@')))
        return fault_set(why, ERR_CONFIG, "%s must have user:password or :password before the @; %s", name,
                         URL_PASSWORD_ADVICE);
    if (is_unix ? !parse_path(end, out) : !parse_host(at ? at + 1 : p, end, out))
        return fault_set(why, ERR_CONFIG,
                         "%s must be redis://[user:password@]host[:port][/db] or unix://[user:password@]/path[?db=N]",
                         name);
    if (!is_unix && slash && slash[1])
        out->db = url_number(slash + 1, slash + strlen(slash), 1000000);
    if (out->db < 0)
        return fault_set(why, ERR_CONFIG, "the database in %s must be a number", name);
    return ERR_OK;
}
