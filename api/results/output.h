/* SPDX-License-Identifier: Apache-2.0 */
/* output.h - GET /jobs/ID/output[?follow=1][&after=N][&wait=S]: what the program of a job prints. */
#ifndef MILLRACE_RESULTS_OUTPUT_H
#define MILLRACE_RESULTS_OUTPUT_H

#include "api/gateway.h"

extern const struct handler output_handler;
struct outputs             *outputs_new(struct gateway *gw);
void                        outputs_finish(struct outputs *set); /* the gateway stops: all answers end */
void                        outputs_free(struct outputs *set);   /* behind the loop's last round; accepts NULL */

#endif
