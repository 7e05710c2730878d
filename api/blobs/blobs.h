/* SPDX-License-Identifier: Apache-2.0 */
/* blobs.h - the handlers of /blobs. */
#ifndef MILLRACE_BLOBS_H
#define MILLRACE_BLOBS_H

#define RESULT_HEADER_MAX 4096 /* bytes that a result's form may put in front of MILLRACE_RESULT_MAX of it */

extern const struct handler blob_put_handler, blob_get_handler, blob_delete_handler, blob_list_handler;

#endif
