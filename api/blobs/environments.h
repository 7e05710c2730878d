/* SPDX-License-Identifier: Apache-2.0 */
/* environments.h - GET /environments: in what sent programs run, as the operator lists it, with the versions that the
 * workers have found. */
#ifndef MILLRACE_BLOBS_ENVIRONMENTS_H
#define MILLRACE_BLOBS_ENVIRONMENTS_H

#include "api/http/http.h"

extern const struct handler environments_handler;

#endif
