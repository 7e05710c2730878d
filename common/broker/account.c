/* SPDX-License-Identifier: Apache-2.0 */
/* account.c - parses amqp://user:password@host:port/vhost?heartbeat=10, and amqps:// for TLS.
 *
 * librabbitmq's own parser accepts no options, and no %-escapes of non-ASCII characters. */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/broker/broker_impl.h"
#include "common/net/url.h"
#include "common/str.h"

#define NAME "MILLRACE_AMQP_URL"

/* URL options of common AMQP clients. NO_EFFECT options are accepted and ignored, because Millrace chooses those values
 * itself. The TLS options are named as in RabbitMQ's own URLs. */
enum effect { NO_EFFECT, HEARTBEAT, CONNECT_TIMEOUT, VERIFY, TEXT };
static const struct option {
    const char *name;
    enum effect effect;
    size_t      at; /* for TEXT: offset of the field in struct account */
} options[] = {
    {"heartbeat", HEARTBEAT, 0},
    {"connection_timeout", CONNECT_TIMEOUT, 0},
    {"cacertfile", TEXT, offsetof(struct account, authorities)},
    {"certfile", TEXT, offsetof(struct account, certificate)},
    {"keyfile", TEXT, offsetof(struct account, key)},
    {"server_name_indication", TEXT, offsetof(struct account, server_name)},
    {"verify", VERIFY, 0},
    {"auth_mechanism", NO_EFFECT, 0},
    {"blocked_connection_timeout", NO_EFFECT, 0},
    {"channel_max", NO_EFFECT, 0},
    {"connection_attempts", NO_EFFECT, 0},
    {"connection_name", NO_EFFECT, 0},
    {"frame_max", NO_EFFECT, 0},
    {"locale", NO_EFFECT, 0},
    {"name", NO_EFFECT, 0},
    {"retry_delay", NO_EFFECT, 0},
    {"socket_timeout", NO_EFFECT, 0},
};

static const struct option *find_option(const char *p, size_t len)
{
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (span_is(p, len, options[i].name))
            return &options[i];
    return NULL;
}

/* Returns an owned copy with %-escapes decoded, or NULL if they are malformed. */
static char *copy_part(const char *p, const char *end)
{
    size_t size = (size_t)(end - p) + 1;
    char  *text = xmalloc(size);

    if (url_unescape(p, end, text, size))
        return text;
    free(text);
    return NULL;
}

/* Parses the value [p, end) of a numeric option. */
static enum err read_number(const struct option *option, const char *p, const char *end, struct account *out,
                            struct fault *why)
{
    bool is_heartbeat = option->effect == HEARTBEAT;
    int  number = url_number(p, end, 3600000);

    if (number < 0 || (is_heartbeat ? number > UINT16_MAX : number == 0))
        return fault_set(why, ERR_CONFIG, NAME ": %s takes a whole number of %s", option->name,
                         is_heartbeat ? "seconds" : "milliseconds");
    *(is_heartbeat ? &out->heartbeat_s : &out->connect_ms) = number;
    return ERR_OK;
}

static enum err read_text(const struct option *option, const char *p, const char *end, struct account *out,
                          struct fault *why)
{
    char **text = (char **)((char *)out + option->at);

    free(*text); /* given twice: the last one counts */
    *text = copy_part(p, end);
    return *text && **text ? ERR_OK : fault_set(why, ERR_CONFIG, NAME ": %s has no value", option->name);
}

/* Parses one NAME=VALUE of the query string. */
static enum err read_option(const char *p, const char *end, struct account *out, struct fault *why)
{
    const char          *equals = memchr(p, '=', (size_t)(end - p)), *name_end = equals ? equals : end;
    const char          *value = equals ? equals + 1 : end;
    const struct option *option = find_option(p, (size_t)(name_end - p));

    if (!option)
        return fault_set(why, ERR_CONFIG,
                         NAME ": unknown option '%.*s'; use heartbeat, connection_timeout, or with amqps:// "
                              "cacertfile, certfile, keyfile or server_name_indication",
                         name_end - p < 40 ? (int)(name_end - p) : 40, p);
    if (!out->is_tls && (option->effect == TEXT || option->effect == VERIFY)) /* the user expects encryption */
        return fault_set(why, ERR_CONFIG, NAME ": %s needs a URL that begins with amqps://", option->name);
    switch (option->effect) {
    case TEXT:
        return read_text(option, value, end, out, why);
    case VERIFY:
        if (span_is(value, (size_t)(end - value), "verify_peer"))
            return ERR_OK;
        return fault_set(why, ERR_CONFIG,
                         NAME ": verify takes verify_peer alone; cacertfile names the authority "
                              "of a certificate that this system does not trust");
    case NO_EFFECT:
        return ERR_OK;
    default:
        return read_number(option, value, end, out, why);
    }
}

static enum err read_options(const char *p, struct account *out, struct fault *why)
{
    enum err e = ERR_OK;

    while (*p && !e) {
        const char *end = p + strcspn(p, "&");

        if (end > p)
            e = read_option(p, end, out, why);
        p = *end ? end + 1 : end;
    }
    return e;
}

/* Parses "user" or "user:password". end is NULL if the URL has neither. */
static bool read_login(const char *p, const char *end, struct account *out)
{
    const char *colon = end ? memchr(p, ':', (size_t)(end - p)) : NULL;

    out->user = end ? copy_part(p, colon ? colon : end) : xstrdup("guest");
    out->password = colon ? copy_part(colon + 1, end) : xstrdup("guest");
    return out->user && out->password;
}

/* p points after the scheme. Missing parts get the usual AMQP defaults. */
static bool read_parts(const char *p, const char *query, struct account *out)
{
    const char *slash = memchr(p, '/', (size_t)(query - p)), *end = slash ? slash : query, *at = NULL;

    for (const char *q = p; q < end; q++)
        if (*q == '@')
            at = q;
    if (!read_login(p, at, out))
        return false;
    if (!url_host(at ? at + 1 : p, end, out->host, sizeof out->host, &out->port))
        return false;
    if (!*out->host)
        strcpy(out->host, "localhost");
    out->vhost = slash && slash + 1 < query ? copy_part(slash + 1, query) : xstrdup("/");
    return out->vhost != NULL;
}

enum err account_read(const char *url, struct account *out, struct fault *why)
{
    const char *query = url + strcspn(url, "?");
    bool        is_tls = strncmp(url, "amqps://", 8) == 0;

    *out = (struct account){.port = is_tls ? 5671 : 5672, .heartbeat_s = -1, .is_tls = is_tls};
    if ((!is_tls && strncmp(url, "amqp://", 7) != 0) || !read_parts(url + (is_tls ? 8 : 7), query, out))
        return fault_set(why, ERR_CONFIG,
                         NAME " must read amqp://user:password@host:port/vhost, or amqps:// with TLS; %s",
                         URL_PASSWORD_ADVICE);
    return *query ? read_options(query + 1, out, why) : ERR_OK;
}

void account_free(struct account *a)
{
    free(a->user);
    free(a->password);
    free(a->vhost);
    free(a->server_name);
    free(a->authorities);
    free(a->certificate);
    free(a->key);
}

struct tls_files account_files(const struct account *a, const struct tls_files *settings)
{
    struct tls_files files = *settings;

    if (a->authorities)
        files.authorities = a->authorities;
    if (a->certificate || a->key) { /* certificate and key are overridden as a pair */
        files.certificate = a->certificate;
        files.key = a->key;
    }
    return files;
}
