/* SPDX-License-Identifier: Apache-2.0 */
/* answer.h - reads the answer of a kept process into the result of its job: "LENGTH\n" or "LENGTH last\n", then LENGTH
 * bytes. */
#ifndef MILLRACE_COMMAND_ANSWER_H
#define MILLRACE_COMMAND_ANSWER_H

#include "kinds/raw.h"

struct answer {
    struct outlet outlet; /* opened and closed by the caller; the rest starts as zeros */
    char          line[32];
    size_t        line_len;
    bool          has_length, is_last;
    uint64_t      length;
};

/* Adds bytes from the socket. ERR_COMMAND: they break the protocol. Other errors as outlet_write. */
enum err answer_add(struct answer *a, const char *bytes, size_t len) MUST_CHECK;

bool answer_is_complete(const struct answer *a);

#endif
