/* SPDX-License-Identifier: Apache-2.0 */
/* disks.h - the condition of the worker's TMPDIR and blob directory. */
#ifndef MILLRACE_DISKS_H
#define MILLRACE_DISKS_H

#include <jansson.h>

#include "worker/worker.h"

void disks_open(struct worker *w); /* after the lists and the blobs */
void disks_tick(struct worker *w, int64_t now_ms);
void disks_close(struct worker *w);

/* Asks for a thorough check, which begins at a later tick. Returns its number, > 0. */
int64_t disks_request_check(struct worker *w);
bool    disks_are_checked(const struct worker *w, int64_t number); /* also if a check hangs */

bool disks_have_fault(const struct worker *w);
bool disks_have_tmp_fault(const struct worker *w);
bool disks_are_one(const struct worker *w); /* both folders are on one file system */

/* NULL unless the blob directory hangs. The error names it, and is borrowed. */
const struct fault *disks_blob_hang(const struct worker *w);

json_t *disks_describe(const struct worker *w);                 /* the beat's `disks`; owned */
void    disks_add_lacks(const struct worker *w, json_t *lacks); /* appends phrases to the beat's array */

/* Appends the profile's member `broken` after a comma, if a disk has a fault (census.lua). */
void disks_put_broken(const struct worker *w, struct buf *out);

#endif
