/* SPDX-License-Identifier: Apache-2.0 */
/* http.h - calls of the gateway, one or many at a time, on one thread; hides libcurl.
 *
 * A call is a struct transfer: what is asked for, how the body comes and where
 * the answer goes, and at the end what became of it. Blocking:
 *
 *   transfer_init(&t, "GET", "/jobs/%s?wait=30", id);
 *   if (http_do(http, &t) == EXIT_OK) .. t.answer ..
 *   transfer_free(&t);
 *
 * Many at once: http_start for each, then http_run again and again; it calls
 * done of each that ended. Connections are kept and used again.
 *
 * Files go out and come in through buffers of a fixed size. While the gateway
 * cannot be reached, answers 503, 502 or 504, or breaks off, a call is repeated
 * with growing waits (or as Retry-After says) as long as patience.h
 * allows, counted from the first failure in a row; but one that may have been
 * carried out already and is not repeatable ends at once. A download goes on
 * where it broke off while the gateway still has the same bytes (ETag).
 *
 * A 429 is no failure: any call is repeated as Retry-After says, for as long as
 * it takes, and the patience begins anew.
 *
 * Of several gateways one is current, the first one to begin with. One that
 * fails a call in any of these ways makes room for the next, which is asked at
 * once; waits come between rounds. Those that follow begin where one answered.
 */
#ifndef MILLRACE_CLI_HTTP_H
#define MILLRACE_CLI_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/cli.h"
#include "common/buf.h"

struct exchange; /* http.c: the side of libcurl */

#define REASON_BYTES 512

struct http_config {
    const char *url;         /* http://host:port, or https; or several gateways of one fleet, with commas; copied */
    const char *key;         /* bearer key, NULL: none; copied, and in no message */
    const char *key_source;  /* where the key is from, for the advice after a 401: "--key"; static */
    bool        is_key_found; /* in the file of `up`: over plain HTTP, another user's listener then gets nothing */
    const char *ca_file;     /* PEM: authorities that are trusted beside those of the system; NULL: none; copied */
    const char *authority;   /* PEM text of an invitation: then nothing else is trusted; NULL: none; copied */
    const char *proxy;       /* MILLRACE_PROXY; NULL: none; copied, and its password is in no message */

    struct patience *patience; /* borrowed until http_free */
};

/* One part of a form: a file. */
struct form_part {
    const char *name, *file;
};

/* Takes bytes as they arrive. take returns false if it wants no more. */
struct sink {
    bool (*take)(void *ctx, const char *bytes, size_t len);
    void *ctx;
};

struct transfer {
    /* ---- the request; all of it is borrowed until the transfer has ended */
    const char             *method;
    struct buf              path;         /* owned: path and query below the url, a NUL behind it */
    const char             *accept;       /* NULL: anything */
    const char             *content_type; /* NULL: none is said */
    const char             *idempotency;  /* Idempotency-Key: makes a POST repeatable; NULL */
    struct buf              variables;    /* owned: of a job, from transfer_add_variable */
    const void             *body;         /* in memory; NULL: none */
    size_t                  body_len;
    const char             *body_file; /* or a file; what is no plain file is sent chunked; NULL */
    const struct form_part *form;      /* or files as a form, ends with name NULL; NULL */
    /* or body_len bytes from this function, which writes the len bytes at t->sent: the next ones, or the first; NULL */
    enum err (*body_read)(struct transfer *t, char *out, size_t len, struct fault *why);

    bool is_optional; /* the caller can do without it: one attempt, also after a 429, and no notice of a retry */

    /* ---- where an answer of 2xx goes: into answer, or */
    const char *into;    /* a file that is made anew for it, and removed when the transfer fails; NULL */
    mode_t      into_mode; /* of that file, before the umask */
    int         into_fd; /* or a descriptor; -1: none */

    const struct sink *sink; /* or this; if it wants no more, the outcome is EXIT_LOCAL without a reason. NULL */

    /* ---- of an answer that does not end (stream.h) */
    void (*arrived)(struct transfer *t); /* more of a 2xx is in answer; removes what it has used. NULL */
    const char *last_event;              /* Last-Event-ID, read anew for each attempt; NULL */

    void (*done)(struct transfer *t); /* from http_run; may free t and start others. NULL for http_do */
    void *ctx;                        /* the caller's own */

    /* ---- what became of it */
    enum outcome outcome;   /* EXIT_OK: 2xx, and all of it is there; else REFUSED, AWAY, LOCAL or INTERRUPTED */
    int          status;    /* of the last answer; 0: there was none */
    char         type[128]; /* its content type without parameters */
    char         code[32];  /* the problem's code ("not-found"); "" */
    enum err     error;     /* the row of its code and subject; ERR_OK without a code */
    char         reason[REASON_BYTES]; /* one line for people: "404 not-found: there is no such job" */
    size_t       detail_at;            /* with a code: where the problem's detail starts in reason */
    struct buf   answer;               /* owned: what went nowhere else; at most 16 MiB, a NUL behind it */
    uint64_t     received;             /* bytes that went into the file or descriptor, growing while it runs */
    uint64_t     sent;                 /* bytes of the body, growing while it runs; back to 0 with each attempt */

    struct exchange *exchange; /* while it runs */
};

/* path and query by a format; values come escaped (query.h). */
void transfer_init(struct transfer *t, const char *method, const char *path, ...) PRINTF_LIKE(3, 4);
void transfer_free(struct transfer *t); /* not while it runs */

/* Gives a job of the kind run a variable, NAME=VALUE. It travels in a header, because proxies log URLs. */
void transfer_add_variable(struct transfer *t, const char *pair);

/* EXIT_OK, or EXIT_USAGE with why: no such url, a key that no header takes. */
enum outcome http_new(const struct http_config *config, struct http **out, struct fault *why);
void         http_free(struct http *h); /* ends what still runs without calling done; accepts NULL */

/* A limit of the key was reached: gives notice of the reason, now and then, and returns the ms to wait. retry_after_ms:
 * what the gateway said; not above 0: nothing. */
int64_t http_limit_wait(struct http *h, int64_t retry_after_ms, const char *reason);

/* Of the gateway that is asked first now. */
const char *http_url(const struct http *h);

/* Whether the last refusal was of a route or a parameter, which the gateway may be too old to know. The caller notes
 * that of a line in a batch. */
void http_note_refusal(struct http *h, enum err e);
bool http_may_be_too_old(const struct http *h);

/* The header with the key, which is secret; "" without one. */
const char *http_authorization(const struct http *h);

/* One call, to its end; others go on beside it. A signal ends it, also one that came before, unless forgiven. */
enum outcome http_do(struct http *h, struct transfer *t);
void         http_forgive(struct http *h); /* the signals so far */

/* http_forgive for a cleanup. If there was a signal, http_do ends after 5 s: the gateway may hold a call for longer. */
void http_forgive_briefly(struct http *h);

/* Begins a call; t must stay where it is until done. */
void http_start(struct http *h, struct transfer *t);

/* From now on http_run also returns when this descriptor can be read; -1: none. */
void http_watch(struct http *h, int fd);

/* Goes on with all calls until at least one ended, timeout_ms passed (-1: never) or a signal came. Returns how many are
 * still under way, those that wait for their next attempt included. Without any it waits as well, but not for ever. */
int http_run(struct http *h, int64_t timeout_ms);

/* Ends a call that is under way; done is not called, its file is removed. */
void http_abort(struct http *h, struct transfer *t);

#endif
