/* SPDX-License-Identifier: Apache-2.0 */
/* probe.c - sends the probe, and reads its answer. */
#include "cli/client/probe.h"

#include <stdlib.h>
#include <string.h>

#define SILENT_MS 2000 /* before each probe */
#define ANSWER_MS 2500 /* for its answer; the sum stays below 5 s */

static void report(struct probe *p, const char *finding)
{
    char reason[REASON_BYTES];

    snprintf(reason, sizeof reason, "%s %s", p->url, finding);
    patience_report_silence(p->patience, reason);
}

/* Sends no key, so that the probe does not count against its rate. */
static void start(struct probe *p, const char *url)
{
    curl_easy_reset(p->exchange.easy);
    p->url = url;
    p->left_ms = ANSWER_MS;
    p->exchange.is_running = exchange_begin(&p->exchange, url, NULL);
    curl_multi_add_handle(p->multi, p->exchange.easy);
}

void probe_init(struct probe *p, CURLM *multi, struct patience *patience, const char *proxy, const char *ca_file)
{
    *p = (struct probe){.multi = multi, .patience = patience, .left_ms = SILENT_MS};
    transfer_init(&p->transfer, "GET", "/readyz");
    p->exchange = (struct exchange){
        .t = &p->transfer, .proxy = proxy, .ca_file = ca_file, .easy = curl_easy_init(), .into_fd = -1};
    if (!p->exchange.easy)
        abort(); /* out of memory */
}

void probe_fini(struct probe *p)
{
    probe_reset(p);
    curl_easy_cleanup(p->exchange.easy);
    transfer_free(&p->transfer);
}

void probe_reset(struct probe *p)
{
    if (p->exchange.is_running) {
        curl_multi_remove_handle(p->multi, p->exchange.easy);
        exchange_close(&p->exchange);
    }
    p->exchange.is_running = false;
    p->left_ms = SILENT_MS;
}

void probe_count_silence(struct probe *p, const char *url, int64_t waited_ms)
{
    p->left_ms -= waited_ms;
    if (p->left_ms > 0)
        return;
    if (p->exchange.is_running) {
        report(p, "does not answer");
        probe_reset(p);
    } else {
        start(p, url);
    }
}

/* "store-down" is a warning while requests are held, and an error's code afterwards. Other errors say nothing about the
 * silent requests: a stopping gateway still answers them, and a proxy may hide /readyz. */
void probe_ended(struct probe *p, CURLcode code)
{
    exchange_end(&p->exchange, code, p->url);
    if (strstr(p->transfer.answer.data, "\"store-down\""))
        report(p, "cannot reach its Redis");
    probe_reset(p);
}
