/* SPDX-License-Identifier: Apache-2.0 */
/* refusals.c - decides which errors and routes count as refused submits. */
#include "api/submit/refusals.h"

#include <stdio.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/gateway.h"

static bool is_unavailable(enum err err) { return err_http(err) == 503 || err_http(err) == 507; }

static struct series *series_of(struct gateway *gw, enum err err)
{
    char labels[64];

    (void)snprintf(labels, sizeof labels, "error=\"%s\"", err_code(err));
    return metrics_series(gw->metrics, METRIC_REFUSED, labels);
}

void refusals_init(struct gateway *gw)
{
    for (enum err err = ERR_OK; err < ERR_COUNT; err++)
        if (is_unavailable(err))
            series_set(series_of(gw, err), 0);
}

void refusals_count(struct gateway *gw, enum err err)
{
    if (is_unavailable(err) || (err_http(err) == 500 && err_class(err) != ERR_CLASS_PERMANENT))
        series_add(series_of(gw, err), 1);
}

void refusals_count_request(const struct request *r, enum err err)
{
    const struct route *route = request_route(r);

    if ((route->access == ACCESS_SUBMIT || route->access == ACCESS_UPLOAD) && strcmp(route->method, "GET") != 0)
        refusals_count(request_gateway(r), err);
}
