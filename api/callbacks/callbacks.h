/* SPDX-License-Identifier: Apache-2.0 */
/* callbacks.h - tells URLs that a job or a group has ended. */
#ifndef MILLRACE_CALLBACKS_H
#define MILLRACE_CALLBACKS_H

#include "api/gateway.h"

/* ERR_CONFIG: the setting, or libcurl is not there. */
enum err callbacks_new(struct gateway *gw, struct callbacks **out, struct fault *why) MUST_CHECK;
void     callbacks_stop(struct callbacks *c); /* when the store calls nobody back any more; accepts NULL */

/* ERR_PARAM where this URL cannot be called back. */
enum err callback_check(const struct gateway *gw, const char *url, struct fault *why) MUST_CHECK;

#endif
