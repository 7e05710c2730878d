/* SPDX-License-Identifier: Apache-2.0 */
/* programs.h - PUT /programs and GET /programs/ID: upload a program, and check that it is still stored. */
#ifndef MILLRACE_BLOBS_PROGRAMS_H
#define MILLRACE_BLOBS_PROGRAMS_H

#include "api/http/http.h"
#include "common/blob/blob.h"

extern const struct handler program_put_handler, program_get_handler;

/* Returns true if the caller can use the program. Touches the blob, so that the sweep keeps it for the next job. */
bool program_find(const struct request *r, const char *id, struct blob_info *info);

#endif
