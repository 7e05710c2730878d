/* SPDX-License-Identifier: Apache-2.0 */
/* blobs.h - the handlers of /blobs. */
#ifndef MILLRACE_BLOBS_H
#define MILLRACE_BLOBS_H

extern const struct handler blob_put_handler, blob_get_handler, blob_delete_handler, blob_list_handler;

#endif
