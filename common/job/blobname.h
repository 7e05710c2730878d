/* SPDX-License-Identifier: Apache-2.0 */
/* blobname.h - what blobs are called, in messages, records and the store of blobs (common/blob).
 *
 * Names, at most BLOB_NAME_BYTES with their NUL, of [0-9a-z-]:
 *   UUID                     an input: uploaded, or taken out of a submit
 *   JOBID-FENCE              the result of a job; counts only by a finish of this fence
 *   PARENTID-MEMBER-FENCE    the result of a group's member
 *   JOBID-NUMBER-FENCE       what a program has left for the next attempt, made by this one
 *   UUID of version 8        a program, called by its SHA-256: the same bytes are one blob
 */
#ifndef MILLRACE_BLOBNAME_H
#define MILLRACE_BLOBNAME_H

#include <stdbool.h>
#include <stdint.h>

#define BLOB_NAME_BYTES 96

/* Whether text is a name as above. A name that is valid never leads outside of the store's directory. */
bool blob_name_is_valid(const char *text);

/* Whether text is a valid name's beginning, a whole UUID or more. */
bool blob_prefix_is_valid(const char *text);

/* Writes the name of a result; member -1: of a job that is no group's member (id: the parent's otherwise). */
void blob_name_result(char out[BLOB_NAME_BYTES], const char *id, int64_t member, int64_t fence);

/* Whether a valid name is that of a program, or of other bytes that are named by their checksum. */
bool blob_name_is_program(const char *name);

/* Writes the name of the bytes with this SHA-256, in lower-case hex: a UUID (RFC 9562, version 8) of its first digits.
 * No upload gets such a name otherwise. Who reads the blob compares the whole checksum. */
void blob_name_digest(char out[BLOB_NAME_BYTES], const char *sha256);

#endif
