/* SPDX-License-Identifier: Apache-2.0 */
/* spool.h - texts by number, kept in temporary files until they are taken. Each function returns 0 or an errno. */
#ifndef MILLRACE_CLI_SPOOL_H
#define MILLRACE_CLI_SPOOL_H

#include <stdbool.h>

#include "common/buf.h"

struct spool {
    int     texts, slots; /* descriptors; `slots` has the offset and length of each number's text */
    int64_t end;          /* of the bytes in use in `texts` */
    int64_t count;        /* texts that are not taken yet */
};

/* Call spool_close also after an error. */
int  spool_open(struct spool *s);
void spool_close(struct spool *s);

/* Stores a text that is not empty. *is_new is false if it replaces another one of that number. */
int spool_put(struct spool *s, int64_t number, const char *text, size_t len, bool *is_new);

/* Sets *has to whether a text of that number was stored, also if it has been taken. */
int spool_has(const struct spool *s, int64_t number, bool *has);

/* Replaces the content of out with the text of that number, or empties it. Take each text only once. */
int spool_take(struct spool *s, int64_t number, struct buf *out);

#endif
