/* SPDX-License-Identifier: Apache-2.0 */
/* secure.c - TLS for hiredis, which has none before 1.0, and needs a separate library from then on.
 *
 * hiredis still formats commands and parses replies; this file replaces only its reads and writes of the socket.
 */
#include <errno.h>
#include <hiredis/sds.h>

#include "common/store/internal.h"

#define RECORD_BYTES                                                                                                   \
    16384 /* the largest TLS record; the rest of a half-read one would not make the socket readable                    \
           */

/* Passes the parsed replies to their callbacks. hiredis exports this function but does not declare it publicly. */
void redisProcessCallbacks(redisAsyncContext *ac);

const char *secure_read(redisAsyncContext *ac, struct tls *tls)
{
    char    bytes[RECORD_BYTES];
    ssize_t n = tls_read(tls, bytes, sizeof bytes);

    if (n == 0)
        return "closed by the peer";
    if (n < 0)
        return errno == EAGAIN ? NULL : tls_reason(tls);
    redisReaderFeed(ac->c.reader, bytes, (size_t)n);
    redisProcessCallbacks(ac);
    return NULL;
}

const char *secure_write(redisAsyncContext *ac, struct tls *tls, bool *is_blocked)
{
    size_t  len = sdslen(ac->c.obuf), done = 0;
    ssize_t n = 0;

    while (done < len && (n = tls_write(tls, ac->c.obuf + done, len - done)) > 0)
        done += (size_t)n;
    *is_blocked = done < len;
    if (n < 0 && errno != EAGAIN)
        return tls_reason(tls);
    if (*is_blocked) {
        sdsrange(ac->c.obuf, (int)done, -1);
    } else {
        sdsfree(ac->c.obuf); /* the buffer may have grown large */
        ac->c.obuf = sdsempty();
    }
    return NULL;
}
