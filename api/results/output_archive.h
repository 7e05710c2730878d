/* SPDX-License-Identifier: Apache-2.0 */
/* output_archive.h - moves the output of jobs that have ended out of the store, into blobs. */
#ifndef MILLRACE_RESULTS_OUTPUT_ARCHIVE_H
#define MILLRACE_RESULTS_OUTPUT_ARCHIVE_H

#include "api/gateway.h"

struct keeper *keeper_new(struct gateway *gw);
void           keeper_stop(struct keeper *k); /* accepts NULL */

#endif
