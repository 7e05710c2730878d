/* SPDX-License-Identifier: Apache-2.0 */
/* output.h - GET /jobs/ID/output. */
#ifndef MILLRACE_RESULTS_OUTPUT_H
#define MILLRACE_RESULTS_OUTPUT_H

struct gateway;

extern const struct handler output_handler;

void outputs_start(struct gateway *gw);
void outputs_finish(struct gateway *gw); /* ends the responses that wait for output; may be repeated */
void outputs_free(struct gateway *gw);

#endif
