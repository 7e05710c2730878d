/* SPDX-License-Identifier: Apache-2.0 */
/* environments.h - GET /environments: the environments in which uploaded programs can run. */
#ifndef MILLRACE_BLOBS_ENVIRONMENTS_H
#define MILLRACE_BLOBS_ENVIRONMENTS_H

extern const struct handler environments_handler;

#endif
