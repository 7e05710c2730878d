/* SPDX-License-Identifier: Apache-2.0 */
/* probe.h - asks /readyz while all requests are silent, and reports an outage. Used by http.c.
 *
 * A healthy long poll is as silent as a request that the gateway holds while Redis is away, or as a gateway that hangs.
 * Only a second request can tell them apart. It never ends or repeats the others.
 */
#ifndef MILLRACE_CLI_PROBE_H
#define MILLRACE_CLI_PROBE_H

#include "cli/client/exchange.h"

struct probe {
    CURLM           *multi;    /* borrowed */
    struct patience *patience; /* borrowed */
    const char      *url;      /* borrowed: the gateway that is being asked */
    struct transfer  transfer;
    struct exchange  exchange;
    int64_t          left_ms; /* until the next probe, or until the running one counts as unanswered */
};

/* proxy and ca_file are borrowed, and may be NULL. */
void probe_init(struct probe *p, CURLM *multi, struct patience *patience, const char *proxy, const char *ca_file);
void probe_fini(struct probe *p); /* accepts a zeroed probe */

/* A request has made progress. Ends a running probe. */
void probe_reset(struct probe *p);

/* The client has waited for the gateway at url for another waited_ms. Call it again after at most left_ms. */
void probe_count_silence(struct probe *p, const char *url, int64_t waited_ms);

/* libcurl has finished p->exchange. */
void probe_ended(struct probe *p, CURLcode code);

#endif
