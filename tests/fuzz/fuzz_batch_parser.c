/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_batch_parser.c - parses any bytes as the body of a batch. The jobs must not depend on how it is chunked. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "api/submit/batch_parser.h"
#include "common/buf.h"

#define LINE_BYTES 200
#define SHORT_LINE_BYTES 14 /* so that many lines are near the limit */
#define JOBS_MAX 1000       /* an array may have a billion jobs */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err print_param(void *job, const char *name, const char *value, struct fault *why)
{
    (void)why;
    buf_printf(job, "[%s][%s]", name, value);
    return ERR_OK;
}

static void print_job(struct batch_parser *parser, struct buf *out)
{
    struct job_spec spec;
    struct fault    why;

    if (batch_parser_next(parser, &spec, &why)) {
        buf_printf(out, "!%d", why.err);
        return;
    }
    buf_printf(out, "%s:", spec.kind);
    if (spec.each(&spec, print_param, out, &why))
        buf_printf(out, "!%d", why.err);
    buf_append(out, spec.input, spec.len);
    buf_text(out, spec.blob ? spec.blob : "");
}

static void print_jobs(struct batch_parser *parser, int *count, struct buf *out)
{
    for (; *count < JOBS_MAX && batch_parser_has_next(parser); ++*count)
        print_job(parser, out);
}

/* Each chunk has its own allocation, so that ASan detects a read past its end. If its size is odd, the jobs are taken
 * as they arrive. */
static struct buf read_all(const uint8_t *data, size_t size, size_t chunk, size_t line_max)
{
    struct batch_parser *parser = batch_parser_new(line_max);
    int                  count = 0;
    struct buf           out = {0};

    for (size_t at = 0; at < size; at += chunk) {
        size_t len = size - at < chunk ? size - at : chunk;
        char  *copy = xmemdup(data + at, len);

        batch_parser_feed(parser, copy, len);
        free(copy);
        if (chunk % 2)
            print_jobs(parser, &count, &out);
    }
    batch_parser_end(parser);
    print_jobs(parser, &count, &out);
    batch_parser_free(parser);
    return out;
}

static void compare(const uint8_t *data, size_t size, size_t line_max)
{
    struct buf whole = read_all(data, size, SIZE_MAX / 2, line_max),
               chunked = read_all(data, size, 1 + (size ? data[size - 1] % 7 : 0), line_max);

    if (whole.len != chunked.len || (whole.len && memcmp(whole.data, chunked.data, whole.len) != 0))
        abort();
    buf_free(&whole);
    buf_free(&chunked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    compare(data, size, LINE_BYTES);
    compare(data, size, SHORT_LINE_BYTES);
    return 0;
}
