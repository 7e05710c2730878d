/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_s3_xml.c - reads the body of an S3 answer as a listing, as a single value and as an error. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/s3/retry.h"
#include "common/s3/xml.h"

#define ACCESS_KEY "AKIDEXAMPLE"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_page(const struct buf *xml)
{
    struct s3_page page;

    if (!s3_xml_page(xml, &page) && (page.count || *page.next))
        abort();
    for (size_t i = 0; i < page.count; i++)
        if (strlen(page.entries[i].key) > xml->len || page.entries[i].size < 0 || strchr(page.entries[i].etag, '"'))
            abort();
    s3_page_free(&page);
}

static void check_error(const struct buf *xml)
{
    struct http_answer a = {.status = 400, .body = *xml};
    struct fault       why = {0};

    if (s3_judge(&a, "http://s3.test/b/k?X-Amz-Credential=" ACCESS_KEY "%2F", "s3://b/k", &why) == S3_SUCCEEDED ||
        !why.err || strchr(why.detail, '\n'))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct buf xml = {.data = (char *)data, .len = size};
    char             upload[16];

    check_page(&xml);
    check_error(&xml);
    if (s3_xml_find(&xml, "InitiateMultipartUploadResult/UploadId", upload, sizeof upload) != (*upload != '\0'))
        abort();
    return 0;
}
