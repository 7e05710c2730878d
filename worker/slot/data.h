/* SPDX-License-Identifier: Apache-2.0 */
/* data.h - gets the large data of a job into the host's cache. */
#ifndef MILLRACE_SLOT_DATA_H
#define MILLRACE_SLOT_DATA_H

#include "worker/worker.h"

/* The step DOWNLOAD, which is entered again after each piece of work. Puts the locked folder of each cache entry into
 * s->goods.inputs, in place of its blob, and then goes on with staging_download. */
enum step data_download(struct slot *s);

/* Releases what is being fetched. */
void data_drop(struct slot *s);

/* Whether the source that is next is a blob. */
bool data_needs_blob(const struct slot *s);

#endif
