/* SPDX-License-Identifier: Apache-2.0 */
/* short_id.h - the last digits of a job's id, which the web page shows in its place. */
#ifndef MILLRACE_SHORT_ID_H
#define MILLRACE_SHORT_ID_H

#include <stdbool.h>
#include <string.h>

#define SHORT_ID_DIGITS 8

static inline bool short_id_is_valid(const char *text)
{
    return strspn(text, "0123456789abcdef") == SHORT_ID_DIGITS && !text[SHORT_ID_DIGITS];
}

#endif
