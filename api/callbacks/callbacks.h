/* SPDX-License-Identifier: Apache-2.0 */
/* callbacks.h - the service that posts to a URL when a job or a group has ended. */
#ifndef MILLRACE_CALLBACKS_H
#define MILLRACE_CALLBACKS_H

#include "common/err.h"

struct gateway;

/* Does nothing without MILLRACE_CALLBACK_HOSTS. ERR_CONFIG: that setting is invalid, or libcurl is missing. */
enum err callbacks_start(struct gateway *gw, struct fault *why) MUST_CHECK;
void     callbacks_stop(struct gateway *gw);

/* ERR_PARAM: callbacks to this URL are not allowed. */
enum err callback_check(const struct gateway *gw, const char *url, struct fault *why) MUST_CHECK;

#endif
