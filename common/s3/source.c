/* SPDX-License-Identifier: Apache-2.0 */
/* source.c - see the header. */
#include "common/s3/source.h"

#include <errno.h>
#include <openssl/evp.h>
#include <string.h>

#include "common/sys/io.h"

static enum err read_file(void *ctx, int64_t offset, void *out, size_t len, struct fault *why)
{
    if (io_read_at(*(const int *)ctx, out, len, offset) == len)
        return ERR_OK;
    return errno ? fault_set(why, ERR_IO, "cannot read the file to upload: %s", strerror(errno))
                 : fault_set(why, ERR_IO, "the file to upload is shorter than expected");
}

struct http_body s3_file_source(const int *fd, int64_t size) { return (struct http_body){size, read_file, (void *)fd}; }

void s3_md5_start(struct s3_md5 *m)
{
    s3_md5_end(m, NULL);
    m->state = EVP_MD_CTX_new();
    if (m->state && !EVP_DigestInit(m->state, EVP_md5()))
        s3_md5_end(m, NULL);
}

void s3_md5_add(struct s3_md5 *m, const void *bytes, size_t len)
{
    if (m->state)
        EVP_DigestUpdate(m->state, bytes, len);
}

bool s3_md5_end(struct s3_md5 *m, unsigned char *out)
{
    bool has_digest = m->state && out && EVP_DigestFinal(m->state, out, NULL);

    EVP_MD_CTX_free(m->state);
    m->state = NULL;
    return has_digest;
}
