/* SPDX-License-Identifier: Apache-2.0 */
/* xml.h - reads the XML documents that S3 and STS answer with. No I/O. */
#ifndef MILLRACE_S3_XML_H
#define MILLRACE_S3_XML_H

#include <stdbool.h>

#include "common/s3/s3.h"

/* Called at the end of each element, so for children before their parent. path: the names from the root on, as in
 * "Error/Code". text: what follows the element's last child, or all its text. Returns false to reject the document. */
typedef bool s3_xml_fn(void *ctx, const char *path, const char *text);

/* Returns false if the document is malformed, incomplete or rejected, or has a DOCTYPE. Blanks may precede it. */
bool s3_xml_read(const struct buf *xml, s3_xml_fn *on_element, void *ctx);

/* Copies the text of the element at path. Returns false, with "" in out, if the document is unreadable or the text is
 * missing, empty or too long. */
bool s3_xml_find(const struct buf *xml, const char *path, char *out, size_t size);

/* Reads an answer to ListObjectsV2 into *out, which stays empty on failure. Leaves out keys that contain a NUL. */
bool s3_xml_page(const struct buf *xml, struct s3_page *out);

/* Decodes a key of a listing with encoding-type=url in place. Returns false if it is malformed or contains a NUL. */
bool s3_decode_key(char *key);

/* Copies an ETag without its quotes. Returns false if it is NULL, empty, too long or not printable ASCII. */
bool s3_read_etag(const char *text, char out[OBJECT_ETAG_BYTES]);

/* Reads a decimal number that is all of text. Returns -1 if it is not one, or if text is NULL. */
int64_t s3_read_size(const char *text);

#endif
