/* SPDX-License-Identifier: Apache-2.0 */
/* test_batch_parser.c - a batch yields the same jobs however its body is split into chunks. */
#include <stdio.h>
#include <string.h>

#include "api/submit/batch_parser.h"
#include "common/buf.h"
#include "tests/unit/check.h"

#define LINE_MAX_BYTES 100

static enum err put_param(void *job, const char *name, const char *value, struct fault *why)
{
    (void)why;
    buf_printf(job, " %s=%s", name, value);
    return ERR_OK;
}

/* Appends each available job: "KIND NAME=VALUE input;" or "!CODE;" */
static void put_jobs(struct batch_parser *p, struct buf *out)
{
    while (batch_parser_has_next(p)) {
        struct job_spec spec;
        struct fault    why;

        if (batch_parser_next(p, &spec, &why)) {
            buf_printf(out, "!%s;", err_code(why.err));
            continue;
        }
        buf_text(out, spec.kind);
        assert_int_equal(spec.each(&spec, put_param, out, &why), ERR_OK);
        buf_printf(out, " %.*s;", (int)spec.len, spec.input ? spec.input : "");
    }
}

static void expect_bytes(const char *text, size_t len, const char *wanted)
{
    for (size_t chunk = 1; chunk <= len; chunk++) {
        struct batch_parser *p = batch_parser_new(LINE_MAX_BYTES);
        struct buf           found = {0};

        for (size_t at = 0; at < len; at += chunk) {
            size_t left = len - at;

            batch_parser_feed(p, text + at, left < chunk ? left : chunk);
            if (chunk % 2)
                put_jobs(p, &found);
        }
        batch_parser_end(p);
        put_jobs(p, &found);
        buf_append(&found, "", 1);
        assert_string_equal(found.data, wanted);
        buf_free(&found);
        batch_parser_free(p);
    }
}

static void expect(const char *text, const char *wanted) { expect_bytes(text, strlen(text), wanted); }

static void parser__lines_may_be_split_anywhere(void **state)
{
    (void)state;
    expect("{\"kind\":\"a\",\"input\":\"1\"}\n\n "
           "\r\n{\"kind\":\"b\",\"params\":{\"n\":[1,\"x\",true]}}\r\n{\"kind\":\"c\"}",
           "a 1;b n=1 n=x n=1 ;c ;");
    expect("\n", "");
}

static void parser__a_cr_ends_a_line_only_between_two_objects(void **state)
{
    (void)state;
    expect("\r{\"kind\":\"a\"}\r{\"kind\":\"b\"} \r\r {\"kind\":\"c\"}\r", "a ;b ;c ;");
    expect("{\"kind\":\"a\",\"params\":\r{\"n\":1\r}\r}\n", "a n=1 ;");
    expect("{\"kind\":\"a\"} {\"kind\":\"b\"}\n", "!bad-json;");
}

static void parser__a_range_is_a_job_for_each_number(void **state)
{
    (void)state;
    expect("{\"kind\":\"a\",\"array\":\"9-11\",\"input\":\"<{index}>\",\"params\":{\"n\":\"{index}{index}\"}}\n{"
           "\"kind\":\"b\"}\n",
           "a n=99 <9>;a n=1010 <10>;a n=1111 <11>;b ;");
    expect("{\"kind\":\"a\",\"array\":\"0-0\"}\n", "a ;");
    expect("{\"kind\":\"a\",\"array\":\"1-9999999999\"}\n{\"kind\":\"a\",\"array\":\"-1\"}\n",
           "!bad-parameter;!bad-parameter;");
}

static void parser__an_overlong_line_is_skipped_up_to_its_newline(void **state)
{
    char text[4 * LINE_MAX_BYTES] = "{\"kind\":\"a\"}\n{\"kind\":\"";

    (void)state;
    memset(text + strlen(text), 'x', (size_t)2 * LINE_MAX_BYTES);
    strcat(text, "\"}\n{\"kind\":\"b\"}\n");
    expect(text, "a ;!too-large;b ;");
}

/* Expects `wanted` of a body with this many blanks between two texts. */
static void expect_padded(const char *before, int blanks, const char *after, const char *wanted)
{
    char text[4 * LINE_MAX_BYTES];

    snprintf(text, sizeof text, "%s%*s%s", before, blanks, "", after);
    expect(text, wanted);
}

static void parser__an_overlong_line_is_reported_unless_all_of_it_is_blank(void **state)
{
    (void)state;
    expect_padded("", 2 * LINE_MAX_BYTES, "{\"kind\":\"a\"}\n{\"kind\":\"b\"}", "!too-large;b ;");
    expect_padded("", 2 * LINE_MAX_BYTES, "\n{\"kind\":\"b\"}", "b ;");
}

static void parser__a_cr_ends_a_line_of_any_length(void **state)
{
    const int room = LINE_MAX_BYTES - (int)strlen("{\"kind\":\"a\"}");

    (void)state;
    for (int blanks = room - 1; blanks < 3 * LINE_MAX_BYTES; blanks++) {
        const char *wanted = blanks > room ? "!too-large;b ;" : "a ;b ;";

        expect_padded("{\"kind\":\"a\"", blanks, "}\r{\"kind\":\"b\"}", wanted);
        expect_padded("{\"kind\":\"a\"}\r", blanks, "{\"kind\":\"b\"}", wanted);
    }
}

static void parser__numbers_stay_as_they_were_written(void **state)
{
    (void)state;
    expect("{\"kind\":\"a\",\"params\":{\"n\":[0.1,1.10,1.0,-0,1E-7,1e999,18446744073709551616,-5]}}",
           "a n=0.1 n=1.10 n=1.0 n=-0 n=1E-7 n=1e999 n=18446744073709551616 n=-5 ;");
    expect("{\"kind\":\"a\",\"input\":{\"x\": [0.1, 2], \"1.5\": \"\\\"2.50\\\\u0000\\\\\", \"y\": 2.50}}",
           "a {\"x\":[0.1,2],\"1.5\":\"\\\"2.50\\\\u0000\\\\\",\"y\":2.50};");
    expect("{\"kind\":1.5}\n{\"kind\":\"a\",\"input\":1.5}\n{\"kind\":\"a\",\"input\":{1.5:1}}\n"
           "{\"kind\":\"a\",\"input\":{\"x\":01.5}}\n{\"kind\":\"a\",\"input\":{\"x\":1.5,\"y\":\"\\u00001\"}}\n",
           "!bad-json;!bad-json;!bad-json;!bad-json;!bad-json;");
}

static void parser__the_index_is_replaced_inside_an_object(void **state)
{
    (void)state;
    expect("{\"kind\":\"a\",\"array\":\"1-2\",\"input\":{\"k{index}\":[{\"f\":\"p-{index}\"}]}}",
           "a {\"k1\":[{\"f\":\"p-1\"}]};a {\"k2\":[{\"f\":\"p-2\"}]};");
}

static void parser__byte_order_marks_and_utf16_are_decoded(void **state)
{
    static const char wide[] = "\xff\xfe{\0\"\0k\0i\0n\0d\0\"\0:\0\"\0\x3d\xd8\x00\xde\"\0}\0\r\0\n\0";

    (void)state;
    expect("\xef\xbb\xbf{\"kind\":\"a\"}\r\n\xef\xbb\xbf\r\n\xef\xbb\xbf{\"kind\":\"b\"}\r\n", "a ;b ;");
    expect_bytes(wide, sizeof wide - 1, "\xf0\x9f\x98\x80 ;");
    expect_bytes(wide + 2, sizeof wide - 3, "\xf0\x9f\x98\x80 ;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parser__lines_may_be_split_anywhere),
        cmocka_unit_test(parser__a_cr_ends_a_line_only_between_two_objects),
        cmocka_unit_test(parser__a_range_is_a_job_for_each_number),
        cmocka_unit_test(parser__an_overlong_line_is_skipped_up_to_its_newline),
        cmocka_unit_test(parser__an_overlong_line_is_reported_unless_all_of_it_is_blank),
        cmocka_unit_test(parser__a_cr_ends_a_line_of_any_length),
        cmocka_unit_test(parser__numbers_stay_as_they_were_written),
        cmocka_unit_test(parser__the_index_is_replaced_inside_an_object),
        cmocka_unit_test(parser__byte_order_marks_and_utf16_are_decoded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
