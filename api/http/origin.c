/* SPDX-License-Identifier: Apache-2.0 */
/* origin.c - see the header. */
#include "api/http/origin.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define BETWEEN ", \t\r\n" /* the words of a list */
#define NAME_BYTES 256     /* a name of DNS has fewer */

struct text {
    const char *at;
    size_t      len;
};

/* SCHEME://NAME:PORT, or NAME:PORT. What is absent has the length 0. */
struct place {
    struct text scheme, name, port;
};

static bool is_same(struct text a, struct text b) { return a.len == b.len && !strncasecmp(a.at, b.at, a.len); }

static bool is_word(struct text a, const char *word) { return is_same(a, (struct text){word, strlen(word)}); }

static bool says(const char *header, const char *word) { return header && !strcasecmp(header, word); }

/* ---- places ------------------------------------------------------------------------ */

static struct place read_place(const char *text, size_t len)
{
    struct place p = {{text, 0}, {text, len}, {text + len, 0}};
    const char  *end = text + len, *mark = memmem(text, len, "://", 3), *colon;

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

/* A port that is not told is that of the scheme. For a Host header this is the scheme of the page: a proxy in front may
 * have taken off the TLS. */
static bool is_same_place(struct place origin, struct place other)
{
    const char *usual = is_word(origin.scheme, "https") ? "443" : "80";
    struct text port = {usual, strlen(usual)};

    return is_same(origin.name, other.name) &&
           is_same(origin.port.len ? origin.port : port, other.port.len ? other.port : port);
}

/* ---- lists ------------------------------------------------------------------------- */

/* The word at *list, which moves behind it; a slash at the end does not belong to it. Length 0: there is no more. */
static struct text next_word(const char **list)
{
    struct text word = {*list + strspn(*list, BETWEEN), 0};

    word.len = strcspn(word.at, BETWEEN);
    *list = word.at + word.len;
    word.len -= word.len > 1 && word.at[word.len - 1] == '/';
    return word;
}

bool visitor_is_listed(const struct visitor_rules *rules, const char *origin)
{
    struct place from = read_place(origin ? origin : "", origin ? strlen(origin) : 0);
    const char  *list = rules->origins ? rules->origins : "";

    for (struct text word = next_word(&list); word.len && from.scheme.len; word = next_word(&list)) {
        struct place listed = read_place(word.at, word.len);

        if (is_same(listed.scheme, from.scheme) && is_same_place(from, listed))
            return true;
    }
    return false;
}

/* Whether text has nothing but the characters of a host's name, or of an address. */
static bool is_name(struct text text)
{
    for (size_t i = 0; i < text.len; i++)
        if (strchr("/?#@*\\\"'", text.at[i]))
            return false;
    return text.len > 0;
}

enum err visitor_rules_check(const struct visitor_rules *rules, struct fault *why)
{
    const char *origins = rules->origins, *names = rules->names;

    for (struct text word = next_word(&origins); word.len; word = next_word(&origins)) {
        struct place p = read_place(word.at, word.len);

        if (!p.scheme.len || !is_name(p.name))
            return fault_set(why, ERR_CONFIG,
                             "MILLRACE_ORIGINS has '%.*s'; it takes origins of web pages, such as "
                             "https://jobs.example.com or http://localhost:3000",
                             word.len < 80 ? (int)word.len : 80, word.at);
    }
    for (struct text word = next_word(&names); word.len; word = next_word(&names)) {
        struct place p = read_place(word.at, word.len);

        if (p.scheme.len || p.port.len || !is_name(p.name))
            return fault_set(why, ERR_CONFIG,
                             "MILLRACE_HOST_NAMES has '%.*s'; it takes names without scheme and port, such as "
                             "jobs.example.com",
                             word.len < 80 ? (int)word.len : 80, word.at);
    }
    return ERR_OK;
}

/* ---- hosts ------------------------------------------------------------------------- */

/* Nobody else's name leads to such a host: a browser asks no server for it. */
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
    static const char behind[] = ".localhost";
    size_t            len = sizeof behind - 1;

    return is_word(name, "localhost") || is_word(name, "localhost.localdomain") || is_word(name, "ip6-localhost") ||
           (name.len > len && is_word((struct text){name.at + name.len - len, len}, behind));
}

static bool is_own_name(const struct visitor_rules *rules, const char *host)
{
    struct text name = read_place(host, strlen(host)).name;
    const char *list = rules->names;

    name.len -= name.len > 1 && name.at[name.len - 1] == '.';
    if (!name.len || is_address(name) || is_loopback(name))
        return true;
    for (struct text word = next_word(&list); word.len; word = next_word(&list))
        if (is_same(word, name))
            return true;
    return false;
}

/* ---- requests ----------------------------------------------------------------------- */

/* The user follows a link or opens an address: the page that has it does not see the answer. */
static bool is_visit(const struct visitor *c)
{
    return !strcmp(c->method, "GET") && says(c->mode, "navigate") && (!c->dest || says(c->dest, "document"));
}

/* Sec-Fetch-Site is what the browser itself found, before a proxy could change the host. */
static bool is_foreign(const struct visitor *c)
{
    if (says(c->site, "same-origin"))
        return false;
    if (says(c->site, "cross-site"))
        return true;
    return c->origin &&
           (!c->host || !is_same_place(read_place(c->origin, strlen(c->origin)), read_place(c->host, strlen(c->host))));
}

enum err visitor_check(const struct visitor_rules *rules, const struct visitor *claim, struct fault *why)
{
    if (!rules->has_any_names && claim->host && !is_own_name(rules, claim->host))
        return fault_set(why, ERR_FOREIGN_HOST,
                         "the request is for the host '%.80s'. Without keys this gateway answers to localhost, to IP "
                         "addresses, and to the names in its setting MILLRACE_HOST_NAMES",
                         claim->host);
    if (is_foreign(claim) && !is_visit(claim) && !visitor_is_listed(rules, claim->origin))
        return fault_set(why, ERR_FOREIGN_ORIGIN,
                         "a web page of another site (%.80s) sent this. The gateway serves the pages that its setting "
                         "MILLRACE_ORIGINS lists, and requests with a key",
                         claim->origin ? claim->origin : "it does not say which");
    return ERR_OK;
}
