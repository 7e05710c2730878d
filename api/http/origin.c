/* SPDX-License-Identifier: Apache-2.0 */
/* origin.c - compares origins and host names with the lists in the settings. */
#include "api/http/origin.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SEPARATORS ", \t\r\n"
#define NAME_BYTES 256 /* more than any DNS name */

struct text {
    const char *at;
    size_t      len;
};

/* SCHEME://NAME:PORT, or NAME:PORT. An absent part has length 0. */
struct endpoint {
    struct text scheme, name, port;
};

static bool is_same(struct text a, struct text b) { return a.len == b.len && !strncasecmp(a.at, b.at, a.len); }

static bool is_word(struct text a, const char *word) { return is_same(a, (struct text){word, strlen(word)}); }

static bool header_is(const char *header, const char *word) { return header && !strcasecmp(header, word); }

static struct endpoint parse_endpoint(const char *text, size_t len)
{
    struct endpoint p = {{text, 0}, {text, len}, {text + len, 0}};
    const char     *end = text + len, *mark = memmem(text, len, "://", 3), *colon;

    if (mark) {
        p.scheme.len = (size_t)(mark - text);
        p.name = (struct text){mark + 3, (size_t)(end - mark) - 3};
    }
    colon = memrchr(p.name.at, ':', p.name.len);
    if (colon && !memchr(colon, ']', (size_t)(end - colon))) { /* an IPv6 address has colons, too */
        p.port = (struct text){colon + 1, (size_t)(end - colon) - 1};
        p.name.len = (size_t)(colon - p.name.at);
    }
    return p;
}

/* An absent port is the default of the origin's scheme. That also holds for a Host header, because a proxy may have
 * terminated TLS. */
static bool is_same_endpoint(struct endpoint origin, struct endpoint other)
{
    const char *standard = is_word(origin.scheme, "https") ? "443" : "80";
    struct text port = {standard, strlen(standard)};

    return is_same(origin.name, other.name) &&
           is_same(origin.port.len ? origin.port : port, other.port.len ? other.port : port);
}

/* Returns the next word without a trailing slash, and advances *list. Length 0: the list has ended. */
static struct text next_word(const char **list)
{
    struct text word = {*list + strspn(*list, SEPARATORS), 0};

    word.len = strcspn(word.at, SEPARATORS);
    *list = word.at + word.len;
    word.len -= word.len > 1 && word.at[word.len - 1] == '/';
    return word;
}

bool origin_is_listed(const struct origin_rules *rules, const char *origin)
{
    struct endpoint from = parse_endpoint(origin ? origin : "", origin ? strlen(origin) : 0);
    const char     *list = rules->origins ? rules->origins : "";

    for (struct text word = next_word(&list); word.len && from.scheme.len; word = next_word(&list)) {
        struct endpoint listed = parse_endpoint(word.at, word.len);

        if (is_same(listed.scheme, from.scheme) && is_same_endpoint(from, listed))
            return true;
    }
    return false;
}

/* True if text can be a host name or an IP address. */
static bool is_name(struct text text)
{
    for (size_t i = 0; i < text.len; i++)
        if (strchr("/?#@*\\\"'", text.at[i]))
            return false;
    return text.len > 0;
}

enum err origin_rules_check(const struct origin_rules *rules, struct fault *why)
{
    const char *origins = rules->origins, *names = rules->names;

    for (struct text word = next_word(&origins); word.len; word = next_word(&origins)) {
        struct endpoint p = parse_endpoint(word.at, word.len);

        if (!p.scheme.len || !is_name(p.name))
            return fault_set(why, ERR_CONFIG,
                             "MILLRACE_ORIGINS has '%.*s'; it takes origins of web pages, such as "
                             "https://jobs.example.com or http://localhost:3000",
                             word.len < 80 ? (int)word.len : 80, word.at);
    }
    for (struct text word = next_word(&names); word.len; word = next_word(&names)) {
        struct endpoint p = parse_endpoint(word.at, word.len);

        if (p.scheme.len || p.port.len || !is_name(p.name))
            return fault_set(why, ERR_CONFIG,
                             "MILLRACE_HOST_NAMES has '%.*s'; it takes names without scheme and port, such as "
                             "jobs.example.com",
                             word.len < 80 ? (int)word.len : 80, word.at);
    }
    return ERR_OK;
}

/* An IP address cannot be rebound, because the browser does not resolve it. */
static bool is_address(struct text name)
{
    char           text[NAME_BYTES];
    struct in_addr v4;

    snprintf(text, sizeof text, "%.*s", (int)(name.len < sizeof text ? name.len : 0), name.at);
    return name.at[0] == '[' || inet_pton(AF_INET, text, &v4) == 1;
}

/* The names that systems give to loopback. */
static bool is_loopback(struct text name)
{
    static const char suffix[] = ".localhost";
    size_t            len = sizeof suffix - 1;

    return is_word(name, "localhost") || is_word(name, "localhost.localdomain") || is_word(name, "ip6-localhost") ||
           (name.len > len && is_word((struct text){name.at + name.len - len, len}, suffix));
}

static bool is_own_name(const struct origin_rules *rules, const char *host)
{
    struct text name = parse_endpoint(host, strlen(host)).name;
    const char *list = rules->names;

    name.len -= name.len > 1 && name.at[name.len - 1] == '.';
    if (!name.len || is_address(name) || is_loopback(name))
        return true;
    for (struct text word = next_word(&list); word.len; word = next_word(&list))
        if (is_same(word, name))
            return true;
    return false;
}

/* True if the user follows a link or types a URL. The linking page cannot read the response. */
static bool is_navigation(const struct origin_headers *h)
{
    return !strcmp(h->method, "GET") && header_is(h->mode, "navigate") && (!h->dest || header_is(h->dest, "document"));
}

/* Prefers Sec-Fetch-Site, which the browser computed before a proxy could change the host. */
static bool is_foreign(const struct origin_headers *h)
{
    if (header_is(h->site, "same-origin"))
        return false;
    if (header_is(h->site, "cross-site"))
        return true;
    return h->origin && (!h->host || !is_same_endpoint(parse_endpoint(h->origin, strlen(h->origin)),
                                                       parse_endpoint(h->host, strlen(h->host))));
}

enum err origin_check(const struct origin_rules *rules, const struct origin_headers *h, struct fault *why)
{
    if (!rules->allows_any_host && h->host && !is_own_name(rules, h->host))
        return fault_set(why, ERR_FOREIGN_HOST,
                         "the request is for the host '%.80s'. Without keys this gateway answers to localhost, to IP "
                         "addresses, and to the names in its setting MILLRACE_HOST_NAMES",
                         h->host);
    if (is_foreign(h) && !is_navigation(h) && !origin_is_listed(rules, h->origin))
        return fault_set(why, ERR_FOREIGN_ORIGIN,
                         "a web page of another site (%.80s) sent this. The gateway serves the pages that its setting "
                         "MILLRACE_ORIGINS lists, and requests with a key",
                         h->origin ? h->origin : "no Origin header");
    return ERR_OK;
}
