/* SPDX-License-Identifier: Apache-2.0 */
/* credentials.c - see the header.
 *
 * There is no thread for renewals: the first call after half of a key's life asks the source. Meanwhile the other calls
 * use the old key, or wait if there is none that is usable.
 */
#include "common/s3/credentials.h"

#include <poll.h>
#include <pthread.h>
#include <string.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/s3/key_source.h"

#define USABLE_MS 60000       /* a key that expires sooner signs nothing */
#define EARLY_SILENCE_MS 2000 /* for a renewal while the old key is usable */
#define PAUSE_EARLY_MS 10000  /* after a failed renewal, while the old key is usable */
#define PAUSE_MS 1000         /* after any other failure */
#define WAIT_MS 10

static const struct s3_key_source *const sources[] = {&s3_from_environment, &s3_from_file,     &s3_from_web_identity,
                                                      &s3_from_container,   &s3_from_instance, &s3_from_nowhere};

struct s3_credentials {
    const struct s3_key_source *source;
    char                       *place;
    pthread_mutex_t             lock;               /* guards the fields below */
    struct s3_key               key;                /* zeroed until the first fetch */
    int64_t                     asked_ms, pause_ms; /* on the wall clock, which keys expire by */
    bool                        is_asking, is_doubted;
    struct fault                failure; /* of the last fetch, or ERR_OK */
};

struct s3_key s3_key_of(const char *id, const char *secret, const char *token, int64_t expires_ms)
{
    return (struct s3_key){xstrdup(id), xstrdup(secret), xstrdup(token ? token : ""), expires_ms};
}

void s3_key_free(struct s3_key *key)
{
    free(key->id);
    free(key->secret);
    free(key->token);
    *key = (struct s3_key){0};
}

static bool is_usable(const struct s3_key *key) { return key->expires_ms - wall_ms() > USABLE_MS; }

static bool is_due(const struct s3_credentials *c)
{
    int64_t elapsed_ms = wall_ms() - c->asked_ms;

    if (!is_usable(&c->key) && (!c->failure.err || elapsed_ms >= PAUSE_MS))
        return true;
    return (c->is_doubted && !c->failure.err) || elapsed_ms >= c->pause_ms || elapsed_ms < 0;
}

static enum err blame(const struct s3_credentials *c, enum err e, const struct fault *cause, struct fault *why)
{
    return fault_set(why, e, "the credentials from %s: %s", c->source->name, cause->detail);
}

/* key is taken. */
static void keep(struct s3_credentials *c, struct s3_key key)
{
    int64_t half_life_ms = (key.expires_ms - wall_ms()) / 2;

    s3_key_free(&c->key);
    c->key = key;
    c->failure.err = ERR_OK;
    c->pause_ms = half_life_ms < c->source->reread_ms ? half_life_ms : c->source->reread_ms;
}

static void note_failure(struct s3_credentials *c, enum err e, const struct fault *cause)
{
    if (!c->failure.err && is_usable(&c->key))
        log_event(EVENT_CREDENTIALS_KEPT, LOG_TEXT("source", c->source->name), LOG_TEXT("why", cause->detail));
    blame(c, e == ERR_BUCKET_DOWN ? e : ERR_BUCKET_DENIED, cause, &c->failure);
    c->pause_ms = c->source->is_local ? PAUSE_MS : PAUSE_EARLY_MS;
}

/* Releases the lock while it asks the source. */
static void renew(struct s3_credentials *c, const struct s3_retry *retry)
{
    struct s3_fetch f = {c->place, retry->call.is_cancelled,
                         is_usable(&c->key) ? EARLY_SILENCE_MS : s3_retry_silence_ms(retry)};
    struct s3_key   key = {0};
    struct fault    why;
    enum err        e;

    c->is_asking = true;
    pthread_mutex_unlock(&c->lock);
    e = c->source->fetch(&f, &key, &why);
    if (!e && !is_usable(&key)) {
        e = fault_set(&why, ERR_BUCKET_DOWN, "the source returns credentials that expire within a minute");
        s3_key_free(&key);
    }
    pthread_mutex_lock(&c->lock);
    c->is_asking = false;
    if (e && s3_is_set(f.is_cancelled))
        return; /* says nothing about the source */
    c->is_doubted = false;
    c->asked_ms = wall_ms();
    if (e)
        note_failure(c, e, &why);
    else
        keep(c, key);
}

static void await_renewal(struct s3_credentials *c, const struct s3_retry *retry)
{
    int64_t until_ms = mono_ms() + s3_retry_silence_ms(retry);

    while (c->is_asking && (c->is_doubted || !is_usable(&c->key)) && mono_ms() < until_ms &&
           !s3_is_set(retry->call.is_cancelled)) {
        pthread_mutex_unlock(&c->lock);
        poll(NULL, 0, WAIT_MS);
        pthread_mutex_lock(&c->lock);
    }
}

enum err s3_credentials_get(struct s3_credentials *c, const struct s3_retry *retry, struct s3_key *out,
                            struct fault *why)
{
    enum err e = ERR_OK;

    pthread_mutex_lock(&c->lock);
    if (c->is_asking)
        await_renewal(c, retry);
    else if (is_due(c))
        renew(c, retry);
    if (is_usable(&c->key))
        *out = s3_key_of(c->key.id, c->key.secret, c->key.token, c->key.expires_ms);
    else if (c->failure.err && !c->is_asking)
        e = fault_set(why, c->failure.err, "%s", c->failure.detail);
    else
        e = fault_set(why, ERR_BUCKET_DOWN, "the credentials from %s have not arrived", c->source->name);
    pthread_mutex_unlock(&c->lock);
    return e;
}

void s3_credentials_doubt(struct s3_credentials *c)
{
    pthread_mutex_lock(&c->lock);
    c->is_doubted = true;
    pthread_mutex_unlock(&c->lock);
}

static const struct s3_key_source *find_source(const char *name)
{
    for (size_t i = 0; i < sizeof sources / sizeof sources[0]; i++)
        if (!strcmp(name, sources[i]->name))
            return sources[i];
    return NULL;
}

/* path: NULL unless the operator named one. */
static enum err prepare(struct s3_credentials *c, const char *path, struct fault *why)
{
    struct buf    place = {0};
    struct s3_key key;
    enum err      e = !path && c->source->locate ? c->source->locate(&place, why) : ERR_OK;

    c->place = path ? xstrdup(path) : buf_detach(&place);
    if (e || !c->source->is_local)
        return e ? e : s3_load(why);
    e = c->source->fetch(&(struct s3_fetch){.place = c->place}, &key, why);
    if (!e)
        keep(c, key);
    c->asked_ms = wall_ms();
    return e;
}

enum err s3_credentials_open(const char *source, struct s3_credentials **out, struct fault *why)
{
    const char                 *path = !strncmp(source, "file:", 5) && source[5] ? source + 5 : NULL;
    const struct s3_key_source *found = path ? &s3_from_file : find_source(source);
    struct s3_credentials      *c;
    struct fault                cause;

    if (!found) /* not quoted: it may be a key that was put here by mistake */
        return fault_set(why, ERR_CONFIG,
                         "the source of credentials must be environment, file, file:PATH, web-identity, container or "
                         "instance; or none, for a public bucket");
    c = xcalloc(1, sizeof *c);
    c->source = found;
    pthread_mutex_init(&c->lock, NULL);
    if (prepare(c, path, &cause)) {
        blame(c, ERR_CONFIG, &cause, why);
        s3_credentials_close(c);
        return ERR_CONFIG;
    }
    *out = c;
    return ERR_OK;
}

void s3_credentials_close(struct s3_credentials *c)
{
    if (!c)
        return;
    pthread_mutex_destroy(&c->lock);
    s3_key_free(&c->key);
    free(c->place);
    free(c);
}
