/* SPDX-License-Identifier: Apache-2.0 */
/* blobs.h - blobs by name: uploaded once, read, listed, removed. */
#ifndef MILLRACE_BLOBS_H
#define MILLRACE_BLOBS_H

#include "api/gateway.h"

extern const struct handler blob_put_handler, blob_get_handler, blob_delete_handler;
extern const struct handler blob_list_handler;
void                        answer_no_blob(struct request *r, const char *name);

#endif
