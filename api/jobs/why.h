/* SPDX-License-Identifier: Apache-2.0 */
/* why.h - the handler of GET /jobs/ID/why. */
#ifndef MILLRACE_JOBS_WHY_H
#define MILLRACE_JOBS_WHY_H

extern const struct handler why_handler;

#endif
