/* SPDX-License-Identifier: Apache-2.0 */
/* http.c - see the header. A transfer is in one of two lists: waiting for its time, or under way in libcurl. Each
 * attempt is made at the gateway that is current when it begins; a gateway that fails one is current no longer. */
#include "cli/client/http.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/exchange.h"
#include "cli/client/probe.h"
#include "cli/interrupt.h"
#include "cli/query.h"
#include "common/clock.h"
#include "common/str.h"
#include "common/textfile.h"

#define BACKOFF_MIN_MS 100
#define BACKOFF_MAX_MS 3000
#define LIMIT_WAIT_MS 1000
#define LIMIT_SPREAD_MS 250 /* so that it is not always the same call that comes too late */
#define LIMIT_NOTICE_MS 60000
#define POLL_MAX_MS 60000
#define STOPPED_MS 2000 /* a poll that returns this late was suspended, as by Ctrl-Z */
#define AFTER_SIGNAL_MS 5000
#define SPARES_MAX 64 /* handles kept for the next transfers */
#define CONNECTIONS_KEPT                                                                                               \
    128L /* else libcurl keeps fewer the fewer calls there are, and closes and opens all the time */
#define URL_BYTES_MAX 1024
#define GATEWAYS_MAX 16

struct http {
    CURLM  *multi;
    char   *urls[GATEWAYS_MAX]; /* without a slash at their ends */
    int     url_count, current;
    char   *bearer; /* "Authorization: Bearer KEY"; NULL */
    char   *ca_file;
    char   *authority;   /* of an invitation, whose urls are names of one gateway; NULL */
    bool    has_reached; /* a gateway has answered */
    bool    may_be_too_old;
    char   *proxy; /* NULL: none */
    const char *key_source;
    bool        refuses_other_users;
    struct patience *patience;
    struct probe     probe;
    struct exchange *waiting, *running;
    int              count;    /* in both lists */
    uint64_t         ended;    /* transfers, ever */
    int              forgiven; /* signals that end no blocking call any more */
    bool             is_brief; /* a blocking call ends after AFTER_SIGNAL_MS */
    int              watched;  /* -1: none */
    CURL            *spares[SPARES_MAX];
    int              spare_count;
    int64_t          limit_notice_ms; /* mono: no notice of a limit before */
};

/* ---- transfers --------------------------------------------------------------- */

void transfer_init(struct transfer *t, const char *method, const char *path, ...)
{
    va_list args;

    *t = (struct transfer){.method = method, .into_fd = -1};
    va_start(args, path);
    buf_vprintf(&t->path, path, args);
    va_end(args);
}

void transfer_free(struct transfer *t)
{
    buf_free(&t->path);
    buf_free(&t->variables);
    buf_free(&t->answer);
}

void transfer_add_variable(struct transfer *t, const char *pair)
{
    buf_text(&t->variables, t->variables.len ? "&" : "");
    query_escape(&t->variables, pair);
    query_text(&t->variables);
}

/* ---- the two lists ------------------------------------------------------------- */

static void link_into(struct exchange **list, struct exchange *x)
{
    x->prev = NULL;
    x->next = *list;
    if (*list)
        (*list)->prev = x;
    *list = x;
}

static void unlink_from(struct exchange **list, struct exchange *x)
{
    if (x->prev)
        x->prev->next = x->next;
    else
        *list = x->next;
    if (x->next)
        x->next->prev = x->prev;
}

static CURL *take_handle(struct http *h)
{
    CURL *easy = h->spare_count ? h->spares[--h->spare_count] : curl_easy_init();

    if (!easy)
        abort(); /* out of memory */
    return easy;
}

static void give_handle(struct http *h, CURL *easy)
{
    curl_easy_reset(easy);
    if (h->spare_count < SPARES_MAX)
        h->spares[h->spare_count++] = easy;
    else
        curl_easy_cleanup(easy);
}

/* Out of its list and of libcurl; t's outcome is set. */
static void drop(struct http *h, struct exchange *x)
{
    if (x->is_running)
        curl_multi_remove_handle(h->multi, x->easy);
    unlink_from(x->is_running ? &h->running : &h->waiting, x);
    exchange_close(x);
    give_handle(h, x->easy);
    x->t->exchange = NULL;
    free(x->untrusted);
    free(x);
    h->count--;
}

static void conclude(struct http *h, struct exchange *x)
{
    struct transfer *t = x->t;

    drop(h, x);
    h->ended++;
    if (t->done)
        t->done(t);
}

/* ---- attempts -------------------------------------------------------------------- */

static void begin(struct http *h, struct exchange *x)
{
    curl_easy_reset(x->easy);
    x->ca_file = h->ca_file;
    x->authority = h->authority;
    x->proxy = h->proxy;
    x->refuses_other_users = h->refuses_other_users;
    x->gateway = h->current;
    x->has_others = h->url_count > 1;
    if (!exchange_begin(x, h->urls[x->gateway], h->bearer)) {
        conclude(h, x);
        return;
    }
    unlink_from(&h->waiting, x);
    link_into(&h->running, x);
    x->is_running = true;
    curl_multi_add_handle(h->multi, x->easy);
}

/* How long to wait before the next attempt; -1: patience is over. A gateway that was not asked yet is asked at once; a
 * wait comes when none of them would have it. */
static int64_t next_wait(const struct http *h, struct exchange *x)
{
    int64_t now = mono_ms(), wait = 0;
    int     rounds;

    if (x->t->received > x->received_before) {
        x->failing_since_ms = 0;
        x->failures = 0;
    }
    if (!x->failing_since_ms)
        x->failing_since_ms = now;
    rounds = ++x->failures / h->url_count;
    if (!rounds)
        return 0; /* whatever one's patience, each is asked once */
    if (x->failures % h->url_count == 0 && x->retry_after_ms >= 0) {
        wait = x->retry_after_ms;
    } else if (x->failures % h->url_count == 0) {
        wait = rounds <= 5 ? BACKOFF_MIN_MS << (rounds - 1) : BACKOFF_MAX_MS;
        wait = wait / 2 + mono_us() % (wait / 2 + 1);
    }
    return patience_allows_retry(h->patience, now - x->failing_since_ms, wait, x->t->reason) ? wait : -1;
}

/* Of many transfers that a gateway fails at once, the first one turns all of them to the next gateway. */
static void turn_from(struct http *h, int gateway)
{
    if (h->current == gateway)
        h->current = (gateway + 1) % h->url_count;
}

int64_t http_limit_wait(struct http *h, int64_t retry_after_ms, const char *reason)
{
    if (mono_ms() >= h->limit_notice_ms) {
        h->limit_notice_ms = mono_ms() + LIMIT_NOTICE_MS;
        patience_report_retry(h->patience, reason); /* also in a log: this wait has no end of its own */
    }
    return (retry_after_ms > 0 ? retry_after_ms : LIMIT_WAIT_MS) + mono_us() % LIMIT_SPREAD_MS;
}

/* The gateway answers a missing key and an unknown one with one sentence about a header, which is replaced here. */
static void advise_on_key(const struct http *h, struct transfer *t)
{
    bool   is_general = t->error == ERR_KEY_UNKNOWN;
    size_t len = is_general ? t->detail_at : strlen(t->reason);
    char  *end = t->reason + len;

    if (!h->bearer)
        snprintf(end, sizeof t->reason - len,
                 "%s; set MILLRACE_API_KEY or give --key @FILE. The fleet's operator makes keys with `millrace key new`",
                 is_general ? "this gateway needs a key, and none was sent" : "");
    else if (is_general && h->authority)
        snprintf(end, sizeof t->reason - len,
                 "the invitation from %s was revoked or is suspended; ask the fleet's owner", h->key_source);
    else if (is_general)
        snprintf(end, sizeof t->reason - len,
                 "the gateway does not know the key from %s; check that it is this fleet's key and not its hash, or ask "
                 "the fleet's operator for a new one", h->key_source);
    else
        snprintf(end, sizeof t->reason - len, "; the key is from %s. Ask the fleet's operator for another one",
                 h->key_source);
}

/* An old address of an invitation may now be another machine's. So a refused certificate is final only if no address
 * has led to the fleet, and it then explains more than the failures of the others. */
static enum verdict judge_invitation(const struct http *h, struct exchange *x, CURLcode code, enum verdict verdict)
{
    char  *reason = x->t->reason;
    size_t len = strlen(reason);

    if (code != CURLE_PEER_FAILED_VERIFICATION && !x->is_unsent)
        return verdict;
    if (!x->is_unsent && !x->untrusted)
        x->untrusted = xstrdup(reason);
    if (x->untrusted)
        snprintf(reason, REASON_BYTES, "%s", x->untrusted);
    else
        snprintf(reason + len, REASON_BYTES - len,
                 "; ask the owner whether the fleet runs with --share at %s, and for a new invitation if it has moved",
                 h->urls[0]);
    if (x->untrusted && !h->has_reached && x->failures + 1 >= h->url_count)
        return VERDICT_END;
    return x->is_unsent ? verdict : VERDICT_AGAIN;
}

static void attempt_ended(struct http *h, struct exchange *x, CURLcode code)
{
    enum verdict verdict = exchange_end(x, code, h->urls[x->gateway]);
    int64_t      wait;

    if (x->t->status / 100 == 2 || *x->t->code) { /* not the error page of a proxy */
        h->patience->expects_fleet = h->has_reached = true;
        h->patience->has_run_out &= x->t->status >= 500;
        probe_reset(&h->probe);
    }
    if (*x->t->code)
        http_note_refusal(h, x->t->error);
    if (h->authority)
        verdict = judge_invitation(h, x, code, verdict);
    wait = verdict == VERDICT_AGAIN && !x->t->is_optional ? next_wait(h, x) : -1;
    if (x->t->status == 401 && !strcmp(x->t->code, "no-key"))
        advise_on_key(h, x->t);
    if (verdict == VERDICT_LATER && !x->t->is_optional) {
        x->failing_since_ms = 0;
        x->failures = 0;
        wait = http_limit_wait(h, x->retry_after_ms, x->t->reason);
    }
    if (verdict == VERDICT_AGAIN || x->t->outcome == EXIT_AWAY)
        turn_from(h, x->gateway);
    if (wait < 0) {
        conclude(h, x);
        return;
    }
    curl_multi_remove_handle(h->multi, x->easy);
    unlink_from(&h->running, x);
    link_into(&h->waiting, x);
    x->is_running = false;
    x->due_ms = mono_ms() + wait;
}

/* Begins what is due. Returns the ms until the next will be, -1 without one. */
static int64_t begin_due(struct http *h)
{
    int64_t          now = mono_ms(), least = -1;
    struct exchange *x = h->waiting;

    while (x) {
        if (x->due_ms > now) {
            least = least < 0 || x->due_ms - now < least ? x->due_ms - now : least;
            x = x->next;
        } else {
            begin(h, x); /* one that cannot begin is done, and done may start and abort others */
            x = h->waiting;
            least = -1;
        }
    }
    return least;
}

static void reap(struct http *h)
{
    CURLMsg *message;
    int      left;

    while ((message = curl_multi_info_read(h->multi, &left))) {
        CURLcode         code = message->data.result;
        struct exchange *x = NULL;

        if (message->msg != CURLMSG_DONE)
            continue;
        curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, (char **)&x);
        if (x == &h->probe.exchange)
            probe_ended(&h->probe, code);
        else
            attempt_ended(h, x, code);
    }
}

static uint64_t bytes_moved(const struct http *h)
{
    uint64_t sum = 0;

    for (const struct exchange *x = h->running; x; x = x->next)
        sum += x->t->sent + x->t->received + x->t->answer.len;
    return sum;
}

static void perform(struct http *h)
{
    uint64_t before = bytes_moved(h);
    int      ignored;

    curl_multi_perform(h->multi, &ignored);
    if (bytes_moved(h) != before)
        probe_reset(&h->probe);
    reap(h);
}

/* True if a signal came, or the watched descriptor is readable. Only the time spent here counts as the gateway's
 * silence, and not if this process was stopped meanwhile. */
static bool poll_once(struct http *h, int64_t wait_ms)
{
    struct curl_waitfd extra[] = {{.fd = interrupt_fd(), .events = CURL_WAIT_POLLIN},
                                  {.fd = h->watched, .events = CURL_WAIT_POLLIN}};
    bool               is_probing = h->running && patience_reports_outages(h->patience);
    int64_t            most_ms = is_probing ? h->probe.left_ms : POLL_MAX_MS, start_ms = mono_ms(), waited_ms;
    uint64_t           drained;

    wait_ms = wait_ms < most_ms ? wait_ms : most_ms;
    if (curl_multi_poll(h->multi, extra, h->watched < 0 ? 1 : 2, (int)wait_ms, NULL))
        abort(); /* out of memory, or misuse */
    waited_ms = mono_ms() - start_ms;
    if (is_probing && waited_ms < wait_ms + STOPPED_MS)
        probe_count_silence(&h->probe, h->urls[h->running->gateway], waited_ms);
    return (extra[0].revents && read(extra[0].fd, &drained, sizeof drained) > 0) || extra[1].revents;
}

/* ---- the client --------------------------------------------------------------------- */

static bool is_sayable(const char *key)
{
    for (; *key; key++)
        if (*key < 0x21 || *key > 0x7e)
            return false;
    return true;
}

/* The url without slashes at its end, which it loses; NULL: it is none. */
static char *take_url(char *url)
{
    size_t len = strlen(url);

    if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) || len > URL_BYTES_MAX ||
        strpbrk(url, "?#"))
        return NULL;
    while (url[len - 1] == '/')
        url[--len] = '\0';
    return xstrdup(url);
}

/* False: a part of the list is no url, and why says so. */
static bool take_urls(struct http *h, const char *list, struct fault *why)
{
    char *copy = xstrdup(list), *rest = copy, *word;
    bool  is_fine = true;

    while (is_fine && (word = text_next_word(&rest))) {
        if (h->url_count == GATEWAYS_MAX) {
            fault_set(why, ERR_PARAM, "there are more than %d gateways", GATEWAYS_MAX);
            is_fine = false;
        } else if ((h->urls[h->url_count] = take_url(word))) {
            h->url_count++;
        } else {
            fault_set(why, ERR_PARAM, "'%.80s' is no url of a gateway; one is http://HOST:PORT", word);
            is_fine = false;
        }
    }
    if (is_fine && !h->url_count) {
        fault_set(why, ERR_PARAM, "'%.80s' names no gateway; one is http://HOST:PORT", list);
        is_fine = false;
    }
    free(copy);
    return is_fine;
}

/* libcurl knows more forms; this one is what the Python client takes as well. */
static bool is_proxy_url(const char *text)
{
    CURLU *url = curl_url();
    char  *port = NULL;
    bool   is_fine = !strncmp(text, "http://", 7) && !curl_url_set(url, CURLUPART_URL, text, 0) &&
                   !curl_url_get(url, CURLUPART_PORT, &port, 0);
    const char *rest = is_fine ? text + 7 + strcspn(text + 7, "/?#") : "";

    curl_free(port);
    curl_url_cleanup(url);
    return is_fine && (!*rest || !strcmp(rest, "/"));
}

enum outcome http_new(const struct http_config *config, struct http **out, struct fault *why)
{
    struct http *h;

    if (config->key && !is_sayable(config->key)) {
        fault_set(why, ERR_PARAM, "the key has blanks or other characters that no key has");
        return EXIT_USAGE;
    }
    if (config->proxy && !is_proxy_url(config->proxy)) {
        fault_set(why, ERR_PARAM, "MILLRACE_PROXY must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT");
        return EXIT_USAGE;
    }
    if (curl_global_init(CURL_GLOBAL_DEFAULT))
        abort(); /* out of memory */
    h = xcalloc(1, sizeof *h);
    h->multi = curl_multi_init();
    if (!h->multi)
        abort();
    if (!take_urls(h, config->url, why)) {
        http_free(h);
        return EXIT_USAGE;
    }
    if (config->key && *config->key)
        h->bearer = xprintf("Authorization: Bearer %s", config->key);
    h->key_source = config->key_source;
    h->refuses_other_users = config->is_key_found && starts_with(config->url, "http://");
    h->ca_file = config->ca_file ? xstrdup(config->ca_file) : NULL;
    h->authority = config->authority ? xstrdup(config->authority) : NULL;
    h->proxy = config->proxy ? xstrdup(config->proxy) : NULL;
    h->patience = config->patience;
    probe_init(&h->probe, h->multi, h->patience, h->proxy, h->ca_file);
    h->probe.exchange.authority = h->authority;
    h->probe.exchange.refuses_other_users = h->refuses_other_users; /* calls reuse its connections */
    h->watched = -1;
    curl_multi_setopt(h->multi, CURLMOPT_MAXCONNECTS, CONNECTIONS_KEPT);
    *out = h;
    return EXIT_OK;
}

void http_free(struct http *h)
{
    if (!h)
        return;
    while (h->running)
        http_abort(h, h->running->t);
    while (h->waiting)
        http_abort(h, h->waiting->t);
    while (h->spare_count)
        curl_easy_cleanup(h->spares[--h->spare_count]);
    probe_fini(&h->probe);
    curl_multi_cleanup(h->multi);
    curl_global_cleanup();
    while (h->url_count)
        free(h->urls[--h->url_count]);
    free(h->bearer);
    free(h->ca_file);
    free(h->authority);
    free(h->proxy);
    free(h);
}

const char *http_url(const struct http *h) { return h->urls[h->current]; }

void http_note_refusal(struct http *h, enum err e) { h->may_be_too_old = e == ERR_PARAM || e == ERR_NOT_FOUND; }

bool http_may_be_too_old(const struct http *h) { return h->may_be_too_old; }

const char *http_authorization(const struct http *h) { return h->bearer ? h->bearer : ""; }

void http_start(struct http *h, struct transfer *t)
{
    struct exchange *x = xcalloc(1, sizeof *x);

    t->received = t->sent = 0; /* a transfer may be made again */
    t->status = 0;
    t->reason[0] = '\0';
    x->t = t;
    x->into_fd = -1;
    x->easy = take_handle(h);
    t->exchange = x;
    link_into(&h->waiting, x);
    h->count++;
}

void http_watch(struct http *h, int fd) { h->watched = fd; }

int http_run(struct http *h, int64_t timeout_ms)
{
    int64_t  until = timeout_ms < 0 ? INT64_MAX : mono_ms() + timeout_ms;
    uint64_t ended = h->ended;

    for (;;) {
        int64_t wait, left;

        perform(h);
        wait = begin_due(h);
        left = until - mono_ms();
        if (h->ended != ended || (!h->count && timeout_ms < 0) || left <= 0)
            return h->count;
        if (poll_once(h, wait < 0 || wait > left ? left : wait))
            return h->count;
    }
}

enum outcome http_do(struct http *h, struct transfer *t)
{
    int64_t until = h->is_brief ? mono_ms() + AFTER_SIGNAL_MS : INT64_MAX;

    http_start(h, t);
    while (t->exchange) {
        int64_t left = until - mono_ms();

        if (interrupt_count() > h->forgiven || left <= 0)
            http_abort(h, t);
        else
            http_run(h, h->is_brief ? left : -1);
    }
    return t->outcome;
}

void http_forgive(struct http *h) { h->forgiven = interrupt_count(); }

void http_forgive_briefly(struct http *h)
{
    http_forgive(h);
    h->is_brief = h->forgiven > 0;
}

void http_abort(struct http *h, struct transfer *t)
{
    if (!t->exchange)
        return;
    t->outcome = EXIT_INTERRUPTED;
    snprintf(t->reason, sizeof t->reason, "interrupted");
    drop(h, t->exchange);
}
