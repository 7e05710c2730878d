/* SPDX-License-Identifier: Apache-2.0 */
/* answer.h - reads the answer of a kept process: "LENGTH\n" or "LENGTH WORD\n", then LENGTH bytes. These are the
 * result of its job, or else describe a failure (docs/reference/kept-process.md). */
#ifndef MILLRACE_COMMAND_ANSWER_H
#define MILLRACE_COMMAND_ANSWER_H

#include "common/buf.h"
#include "kinds/raw.h"

struct answer {
    struct outlet outlet;  /* opened and closed by the caller; the rest starts as zeros */
    struct buf    failure; /* the bytes if there is an error; freed by the caller */
    enum err      error;   /* ERR_COMMAND for "failed", ERR_COMMAND_AGAIN for "again" */
    char          line[32];
    size_t        line_len;
    bool          has_length, is_last;
    uint64_t      length;
};

/* Adds bytes from the socket. ERR_COMMAND: they break the protocol. Other errors as outlet_write. */
enum err answer_add(struct answer *a, const char *bytes, size_t len) MUST_CHECK;

bool answer_is_complete(const struct answer *a);

#endif
