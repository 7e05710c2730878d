/* SPDX-License-Identifier: Apache-2.0 */
/* output_archive.h - the service that moves the output of ended jobs from the store into blobs. */
#ifndef MILLRACE_RESULTS_OUTPUT_ARCHIVE_H
#define MILLRACE_RESULTS_OUTPUT_ARCHIVE_H

struct gateway;

void archiver_start(struct gateway *gw);
void archiver_stop(struct gateway *gw);

#endif
