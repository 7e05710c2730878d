/* SPDX-License-Identifier: Apache-2.0 */
/* routes.h - the route tables of the main port and of MILLRACE_METRICS_PORT. Each ends with a row without a method. */
#ifndef MILLRACE_ROUTES_H
#define MILLRACE_ROUTES_H

#include "api/http/http.h"

extern const struct route gateway_routes[], metrics_routes[];

#endif
