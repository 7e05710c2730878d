/* SPDX-License-Identifier: Apache-2.0 */
/* urls.h - POST /blobs/NAME/urls: signed URLs with which a worker reads or writes a blob in the bucket. */
#ifndef MILLRACE_BLOBS_URLS_H
#define MILLRACE_BLOBS_URLS_H

#include "api/http/http.h"

extern const struct handler blob_urls_handler;

#endif
