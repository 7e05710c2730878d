/* SPDX-License-Identifier: Apache-2.0 */
/* results.h - the handler of GET /groups/ID/results. */
#ifndef MILLRACE_GROUPS_RESULTS_H
#define MILLRACE_GROUPS_RESULTS_H

extern const struct handler group_results_handler;

#endif
