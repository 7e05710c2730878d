/* SPDX-License-Identifier: Apache-2.0 */
/* programs.h - /programs, /packages and /data: upload an archive for the kind run, and check that it is stored. */
#ifndef MILLRACE_BLOBS_PROGRAMS_H
#define MILLRACE_BLOBS_PROGRAMS_H

#include "api/http/http.h"
#include "common/blob/blob.h"

extern const struct handler program_put_handler, program_get_handler, packages_put_handler, packages_get_handler;
extern const struct handler data_put_handler, data_get_handler;

/* Answers with the id and size of a stored archive. */
void program_answer(struct request *r, int status, const struct blob_info *info);

/* Records the caller as a sender of the archive that was just stored, and answers. route: as "/programs". */
void program_answer_stored(struct request *r, const char *route, const struct blob_info *info);

/* Calls done, perhaps at once, with the program if the caller can use it; else with ERR_NO_BLOB, or as
 * blob_is_unreachable. Renews the blob, so that the sweep keeps it for the next job. skips_older: as in struct
 * blob_query; for a caller who would store the program otherwise, and so moves it to the bucket. */
void program_find(struct request *r, const char *id, bool skips_older, blob_done_fn *done, void *ctx);

#endif
