/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_orders.c - any bytes as the body of a call for many jobs: no crash, and the same jobs however it is cut. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "api/submit/batch_parser.h"
#include "common/buf.h"

#define LINE_BYTES 200
#define JOBS_MAX 1000 /* a range may have a thousand million */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err note_param(void *job, const char *name, const char *value, struct fault *why)
{
    (void)why;
    buf_printf(job, "[%s][%s]", name, value);
    return ERR_OK;
}

static void note_job(struct batch_parser *o, struct buf *out)
{
    struct job_spec order;
    struct fault    why;

    if (batch_parser_next(o, &order, &why)) {
        buf_printf(out, "!%d", why.err);
        return;
    }
    buf_printf(out, "%s:", order.kind);
    if (order.each(&order, note_param, out, &why))
        buf_printf(out, "!%d", why.err);
    buf_append(out, order.input, order.len);
    buf_text(out, order.blob ? order.blob : "");
}

/* Each piece has an allocation of its own, so that ASan sees a step beyond it. */
static struct buf read_all(const uint8_t *data, size_t size, size_t piece)
{
    struct batch_parser *o = batch_parser_new(LINE_BYTES);
    struct buf           out = {0};

    for (size_t at = 0; at < size; at += piece) {
        size_t len = size - at < piece ? size - at : piece;
        char  *copy = xmemdup(data + at, len);

        batch_parser_feed(o, copy, len);
        free(copy);
    }
    batch_parser_end(o);
    for (int i = 0; i < JOBS_MAX && batch_parser_has_next(o); i++)
        note_job(o, &out);
    batch_parser_free(o);
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf whole = read_all(data, size, SIZE_MAX / 2),
               cut = read_all(data, size, 1 + (size ? data[size - 1] % 7 : 0));

    if (whole.len != cut.len || (whole.len && memcmp(whole.data, cut.data, whole.len) != 0))
        abort();
    buf_free(&whole);
    buf_free(&cut);
    return 0;
}
