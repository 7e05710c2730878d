/* SPDX-License-Identifier: Apache-2.0 */
/* test_s3.c - signatures, AWS's addresses, part sizes and listings. Nothing here uses the network. */
#include <string.h>

#include "common/s3/bucket.h"
#include "common/s3/key_source.h"
#include "common/s3/xml.h"
#include "tests/unit/check.h"

#define COUNT(table) (sizeof(table) / sizeof *(table))
#define MIB (INT64_C(1) << 20)

/* From the examples of Signature Version 4 in the Amazon S3 API Reference. */
#define EXAMPLE_ID "AKIAIOSFODNN7EXAMPLE"
#define EXAMPLE_SECRET "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define EXAMPLE_HOST "examplebucket.s3.amazonaws.com"
#define EXAMPLE_TIME "20130524T000000Z"
#define EXAMPLE_MS INT64_C(1369353600000)
#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define EXAMPLE_HEADERS "x-amz-content-sha256:" EMPTY_SHA256 "\nx-amz-date:" EXAMPLE_TIME "\n\n"

static const struct s3_call call = {0};

static char *example_url(const struct http_pair *headers)
{
    struct buf url = {0};

    sigv4_url(&(struct sigv4_request){"GET", "https", EXAMPLE_HOST, "/test.txt", NULL, headers, "us-east-1", EXAMPLE_MS,
                                      86400},
              &(struct sigv4_key){EXAMPLE_ID, EXAMPLE_SECRET, ""}, &url);
    return buf_detach(&url);
}

static void sigv4__gives_the_documented_url(void **state)
{
    char *url = example_url(NULL);

    (void)state;
    assert_string_equal(url, "https://" EXAMPLE_HOST
                             "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" EXAMPLE_ID
                             "%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=" EXAMPLE_TIME
                             "&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature="
                             "aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404");
    free(url);
}

static void sigv4__gives_the_documented_signatures(void **state)
{
    static const char *const rows[][2] = {
        {"GET\n/test.txt\n\nhost:" EXAMPLE_HOST "\nrange:bytes=0-9\n" EXAMPLE_HEADERS
         "host;range;x-amz-content-sha256;x-amz-date\n" EMPTY_SHA256,
         "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"},
        {"GET\n/\nlifecycle=\nhost:" EXAMPLE_HOST "\n" EXAMPLE_HEADERS
         "host;x-amz-content-sha256;x-amz-date\n" EMPTY_SHA256,
         "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
        {"GET\n/\nmax-keys=2&prefix=J\nhost:" EXAMPLE_HOST "\n" EXAMPLE_HEADERS
         "host;x-amz-content-sha256;x-amz-date\n" EMPTY_SHA256,
         "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"},
    };
    char signature[SIGV4_HEX_BYTES];

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        sigv4_signature(rows[i][0], EXAMPLE_TIME, "us-east-1", EXAMPLE_SECRET, signature);
        assert_string_equal(signature, rows[i][1]);
    }
}

static void sigv4__sorts_and_trims_headers(void **state)
{
    char *plain = example_url((const struct http_pair[]){{"content-type", "a b"}, {"x-amz-meta-n", "1"}, {0}});
    char *loose = example_url((const struct http_pair[]){{"x-amz-meta-n", " 1 "}, {"content-type", "a   b"}, {0}});

    (void)state;
    assert_string_equal(plain, loose);
    assert_non_null(strstr(plain, "SignedHeaders=content-type%3Bhost%3Bx-amz-meta-n&"));
    free(plain);
    free(loose);
}

static int open_credentials(void **state)
{
    setenv("AWS_ACCESS_KEY_ID", EXAMPLE_ID, 1);
    setenv("AWS_SECRET_ACCESS_KEY", EXAMPLE_SECRET, 1);
    return s3_credentials_open("environment", (struct s3_credentials **)state, NULL);
}

static int close_credentials(void **state)
{
    s3_credentials_close(*state);
    s3_credentials_close(NULL);
    s3_bucket_close(NULL);
    return 0;
}

static void assert_address(struct s3_bucket *b, const char *wanted)
{
    struct buf url = {0};

    assert_int_equal(s3_sign_get(b, &call, "a +/./é", "", &url, NULL), ERR_OK);
    assert_int_equal(url.len, strlen(url.data) + 1);
    assert_non_null(strstr(url.data, "/a%20%2B/./%C3%A9?"));
    *strstr(url.data, "/a%20") = '\0';
    assert_string_equal(url.data, wanted);
    buf_free(&url);
}

static void bucket__is_in_the_host_only_on_aws_and_with_a_plain_name(void **state)
{
    static const char *const rows[][4] = {
        {"photos", "eu-west-1", NULL, "https://photos.s3.eu-west-1.amazonaws.com"},
        {"my.photos", "eu-west-1", "", "https://s3.eu-west-1.amazonaws.com/my.photos"},
        {"Old_Photos", "us-east-1", "", "https://s3.us-east-1.amazonaws.com/Old_Photos"},
        {"photos", "cn-north-1", "", "https://photos.s3.cn-north-1.amazonaws.com.cn"},
        {"photos", "garage", "https://s3.test:443/", "https://s3.test/photos"},
        {"photos", "garage", "http://[::1]:3900", "http://[::1]:3900/photos"},
    };

    for (size_t i = 0; i < COUNT(rows); i++) {
        struct s3_bucket *b;

        assert_int_equal(
            s3_bucket_open(&(struct s3_bucket_config){rows[i][0], rows[i][1], rows[i][2], *state}, &b, NULL), ERR_OK);
        assert_address(b, rows[i][3]);
        s3_bucket_close(b);
    }
}

static void bucket__refuses_a_malformed_configuration(void **state)
{
    static const char *const rows[][3] = {
        {"", "r", ""},
        {"a/b", "r", ""},
        {"b", "", ""},
        {"b", "r.test/", ""},
        {"b", "r", "s3.test"},
        {"b", "r", "https://"},
        {"b", "r", "https://s3.test/b"},
        {"b", "r", "https://user@s3.test"},
        {"b", "r", "https://s3.test:0"},
    };
    struct s3_bucket *b;

    for (size_t i = 0; i < COUNT(rows); i++)
        assert_int_equal(
            s3_bucket_open(&(struct s3_bucket_config){rows[i][0], rows[i][1], rows[i][2], *state}, &b, NULL),
            ERR_CONFIG);
}

static bool redirect(struct s3_bucket *b, long status, const char *header, const char *body)
{
    struct http_answer a = {.status = status};
    bool               has_learned;

    buf_append(&a.headers, header, strlen(header) + 1);
    buf_printf(&a.body, "%s", body);
    has_learned = s3_bucket_learn(b, &a, &(struct s3_server){.region = "us-east-1"});
    http_answer_free(&a);
    return has_learned;
}

static void bucket__learns_its_region_from_aws(void **state)
{
    struct s3_bucket *b;

    assert_int_equal(s3_bucket_open(&(struct s3_bucket_config){"b", "us-east-1", NULL, *state}, &b, NULL), ERR_OK);
    assert_false(redirect(b, 301, "x-amz-bucket-region: other.test/", ""));
    assert_false(redirect(b, 400, "x-amz-bucket-region: us-east-1", ""));
    assert_true(redirect(b, 301, "X-Amz-Bucket-Region: ap-south-1", ""));
    assert_address(b, "https://b.s3.ap-south-1.amazonaws.com");
    assert_true(redirect(b, 400, "", "<Error><Region>eu-west-1</Region></Error>"));
    assert_address(b, "https://b.s3.eu-west-1.amazonaws.com");
    s3_bucket_close(b);
}

/* Sets the variable and leaves it. wanted: NULL for a refusal. */
static void assert_place(const struct s3_key_source *source, const char *variable, const char *value,
                         const char *wanted)
{
    struct buf place = {0};

    setenv(variable, value, 1);
    assert_int_equal(source->locate(&place, NULL), wanted ? ERR_OK : ERR_CONFIG);
    *buf_reserve(&place, 1) = '\0';
    if (wanted)
        assert_string_equal(place.data, wanted);
    buf_free(&place);
}

static void sources__have_the_documented_addresses(void **state)
{
    static const char full[] = "AWS_CONTAINER_CREDENTIALS_FULL_URI", path[] = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";

    (void)state;
    clearenv();
    assert_place(&s3_from_file, "HOME", "/home/ann", "/home/ann/.aws/credentials");
    assert_place(&s3_from_instance, "AWS_EC2_METADATA_SERVICE_ENDPOINT", "", "http://169.254.169.254");
    assert_place(&s3_from_container, full, "http://169.254.170.23/v1", "http://169.254.170.23/v1");
    assert_place(&s3_from_container, full, "http://[fd00:ec2::23]/v1", "http://[fd00:ec2::23]/v1");
    assert_place(&s3_from_container, full, "https://keys.test/v1", "https://keys.test/v1");
    assert_place(&s3_from_container, full, "http://keys.test/v1", NULL);
    assert_place(&s3_from_container, full, "http://127.0.0.1.keys.test/v1", NULL);
    assert_place(&s3_from_container, path, "/v2/id", "http://169.254.170.2/v2/id");
    assert_place(&s3_from_container, path, ".keys.test/", NULL);
    setenv("AWS_ROLE_ARN", "role", 1);
    assert_place(&s3_from_web_identity, "AWS_WEB_IDENTITY_TOKEN_FILE", "/proc/self/comm", "https://sts.amazonaws.com/");
    assert_place(&s3_from_web_identity, "AWS_REGION", "cn-north-1", "https://sts.cn-north-1.amazonaws.com.cn/");
}

static void parts__stay_within_the_limits_of_s3(void **state)
{
    (void)state;
    assert_int_equal(s3_part_count(0), 1);
    assert_int_equal(s3_part_count(16 * MIB), 1);
    assert_int_equal(s3_part_count(16 * MIB + 1), 2);
    for (int64_t size = MIB * S3_PARTS_MAX; size <= 5 * MIB * MIB; size += MIB * S3_PARTS_MAX)
        for (int64_t near = size - 1; near <= size + 1; near++) {
            assert_in_range(s3_part_count(near), 2, S3_PARTS_MAX);
            assert_in_range(near / (int64_t)s3_part_count(near), 5 * MIB, 5120 * MIB);
        }
}

static bool read_page(const char *text, struct s3_page *page)
{
    return s3_xml_page(&(struct buf){.data = (char *)text, .len = strlen(text)}, page);
}

#define ENTRY(key) "<Contents><Key>" key "</Key><Size>3</Size><ETag>&quot;e-2&quot;</ETag></Contents>"
#define LISTING(content) "<ListBucketResult>" content "</ListBucketResult>"

static void listing__is_decoded_only_if_the_server_encoded_it(void **state)
{
    struct s3_page page;

    (void)state;
    assert_true(read_page(LISTING(ENTRY("nul%00") ENTRY("a+b%2B%25%20") "<EncodingType>url</EncodingType>"), &page));
    assert_int_equal(page.count, 1);
    assert_string_equal(page.entries[0].key, "a b+% ");
    assert_string_equal(page.entries[0].etag, "e-2");
    s3_page_free(&page);
    assert_true(read_page(LISTING(ENTRY("a+b%2B&amp;") "<NextContinuationToken>t</NextContinuationToken>"), &page));
    assert_string_equal(page.entries[0].key, "a+b%2B&");
    assert_string_equal(page.next, "");
    s3_page_free(&page);
}

static void listing__is_refused_unless_it_is_whole(void **state)
{
    static const char *const texts[] = {
        "",
        "<html/>",
        "<ListBucketResult>" ENTRY("a"),
        LISTING(ENTRY("a") "<IsTruncated>true</IsTruncated>"),
        LISTING("<Contents><Key>a</Key></Contents>"),
        "<!DOCTYPE a [<!ENTITY e 'e'>]>" LISTING(ENTRY("&e;")),
    };
    struct s3_page page;

    (void)state;
    for (size_t i = 0; i < COUNT(texts); i++) {
        assert_false(read_page(texts[i], &page));
        assert_int_equal(page.count, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sigv4__gives_the_documented_url),
        cmocka_unit_test(sigv4__gives_the_documented_signatures),
        cmocka_unit_test(sigv4__sorts_and_trims_headers),
        cmocka_unit_test(bucket__is_in_the_host_only_on_aws_and_with_a_plain_name),
        cmocka_unit_test(bucket__refuses_a_malformed_configuration),
        cmocka_unit_test(bucket__learns_its_region_from_aws),
        cmocka_unit_test(parts__stay_within_the_limits_of_s3),
        cmocka_unit_test(listing__is_decoded_only_if_the_server_encoded_it),
        cmocka_unit_test(listing__is_refused_unless_it_is_whole),
        cmocka_unit_test(sources__have_the_documented_addresses),
    };

    return cmocka_run_group_tests(tests, open_credentials, close_credentials);
}
