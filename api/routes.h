/* SPDX-License-Identifier: Apache-2.0 */
/* routes.h - every call of the gateway, a row each. A named route that submits
 * is a kind and a content type in front of the same handler as POST /jobs/KIND. */
#ifndef MILLRACE_ROUTES_H
#define MILLRACE_ROUTES_H

#include "api/http/http.h"

extern const struct route gateway_routes[];
extern const struct route metrics_routes[];

#endif
