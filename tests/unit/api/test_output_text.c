/* SPDX-License-Identifier: Apache-2.0 */
/* test_output_text.c - a program's output: the worker's ring buffer, and the text that clients get. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/results/output_text.h"
#include "common/base64.h"
#include "common/sys/ringbuf.h"
#include "common/text.h"
#include "tests/unit/check.h"

#define CAPACITY 16

union storage {
    struct ringbuf ringbuf;
    char           bytes[sizeof(struct ringbuf) + CAPACITY];
};

/* Reads from the position *from, and expects `text` at the position `at`. */
static void expect_read(const struct ringbuf *ring, uint64_t *from, uint64_t at, const char *text)
{
    char   out[CAPACITY + 1] = "";
    size_t len = ringbuf_read(ring, CAPACITY, CAPACITY / 2, from, out);

    out[len] = '\0';
    assert_string_equal(out, text);
    assert_int_equal(*from, at);
    *from += len;
}

static void ringbuf__read_returns_the_newest_bytes_and_their_position(void **state)
{
    union storage   storage = {0};
    struct ringbuf *ring = &storage.ringbuf;
    uint64_t        from = 0;

    (void)state;
    expect_read(ring, &from, 0, "");
    ringbuf_write(ring, CAPACITY, "hello", 5);
    expect_read(ring, &from, 0, "hello");
    expect_read(ring, &from, 5, "");
    for (int i = 0; i < 5; i++) /* wraps around, and exceeds one read */
        ringbuf_write(ring, CAPACITY, "abc", 3);
    expect_read(ring, &from, 12, "bcabcabc");
    ringbuf_write(ring, CAPACITY, "0123456789abcdefghijklmnopqrstuvwxyz", 36);
    expect_read(ring, &from, 48, "stuvwxyz");
    ringbuf_clear(ring);
    from = 0;
    expect_read(ring, &from, 0, "");
}

static void ringbuf__read_skips_bytes_that_are_being_overwritten(void **state)
{
    union storage storage = {0};
    uint64_t      from = 0;

    (void)state;
    ringbuf_write(&storage.ringbuf, CAPACITY, "01234567", 8);
    atomic_store(&storage.ringbuf.begun, 19); /* bytes 8 to 18 are being written, over the first 3 */
    expect_read(&storage.ringbuf, &from, 3, "34567");
    from = 0;
    atomic_store(&storage.ringbuf.begun, UINT64_MAX);
    expect_read(&storage.ringbuf, &from, 8, "");
    from = 1000; /* the writer's position has gone backwards */
    expect_read(&storage.ringbuf, &from, 1000, "");
}

static void base64__round_trips_and_rejects_malformed_text(void **state)
{
    static const char *const wrong[] = {"A",    "QQ=",  "Q===",     "QQ==QQ==", "Q\nQ=",    "QQ=A",
                                        "=QQQ", "====", "    QQQQ", "QQQQ\n",   "QQQQ    ", "QQ-_"};
    char                     bytes[256];

    (void)state;
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (char)(i * 7);
    for (size_t len = 0; len < sizeof bytes; len++) {
        struct buf text = {0}, back = {0};
        char      *string;

        base64_put(&text, bytes, len);
        string = buf_detach(&text);
        assert_true(base64_read(string, &back));
        assert_int_equal(back.len, len);
        if (len)
            assert_memory_equal(back.data, bytes, len);
        free(string);
        buf_free(&back);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct buf back = {0};

        if (base64_read(wrong[i], &back))
            fail_msg("%s", wrong[i]);
        buf_free(&back);
    }
}

static void base64__round_trips_megabytes(void **state)
{
    enum { LEN = 3'000'001 };
    char      *bytes = xmalloc(LEN), *string;
    struct buf text = {}, back = {};

    (void)state;
    for (size_t i = 0; i < LEN; i++)
        bytes[i] = (char)(i % 251);
    base64_put(&text, bytes, LEN);
    string = buf_detach(&text);
    assert_true(base64_read(string, &back));
    assert_int_equal(back.len, LEN);
    assert_memory_equal(back.data, bytes, LEN);
    free(bytes);
    free(string);
    buf_free(&back);
}

static void text__finds_a_truncated_character(void **state)
{
    (void)state;
    assert_int_equal(text_unfinished("", 0), 0);
    assert_int_equal(text_unfinished("a", 1), 0);
    assert_int_equal(text_unfinished("a\xc2", 2), 1);
    assert_int_equal(text_unfinished("\xc2\xa9", 2), 0);
    assert_int_equal(text_unfinished("\xe2\x82", 2), 2);
    assert_int_equal(text_unfinished("\xe2\x82\xac", 3), 0);
    assert_int_equal(text_unfinished("x\xf0\x9f\x98", 4), 3);
    assert_int_equal(text_unfinished("\x80\x80\x80\x80", 4), 0);
    assert_int_equal(text_unfinished("\xff", 1), 0);
}

static void output__notes_mark_new_attempts_and_missing_bytes(void **state)
{
    static const char    text[] = "1 16 5 3\nabc1 16 10 1\nd2 32 11 2\ne\n2 48 13 1\nf";
    const char          *at = text;
    struct output_cursor cursor = {0};
    struct output_piece  piece;
    struct buf           out = {0};
    char                *string;

    (void)state;
    while (output_next_piece(&at, text + sizeof text - 1, &piece))
        output_put_text(&cursor, &piece, &out);
    string = buf_detach(&out);
    assert_string_equal(string,
                        "--- 5 bytes are missing ---\nabc\n--- 2 bytes are missing ---\nd\n--- attempt 2 ---\ne\n"
                        "--- attempt 2 ---\nf");
    assert_int_equal(cursor.next, 14);
    free(string);
}

static void output__malformed_input_is_rejected(void **state)
{
    static const char *const wrong[] = {"", "1 2 3 4", "1 2 3 4\nabc", "1 2 3 -1\nabc", "1 2 -3 1\nabc", "1 2 3\nabc"};
    struct output_piece      piece;
    struct output_location   location;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const char *at = wrong[i];

        assert_false(output_next_piece(&at, wrong[i] + strlen(wrong[i]), &piece));
    }
    assert_false(output_parse_location("", &location));
    assert_true(output_parse_location("name 10 20 30", &location));
    assert_string_equal(location.blob, "name");
    assert_int_equal(location.end, 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ringbuf__read_returns_the_newest_bytes_and_their_position),
        cmocka_unit_test(ringbuf__read_skips_bytes_that_are_being_overwritten),
        cmocka_unit_test(base64__round_trips_and_rejects_malformed_text),
        cmocka_unit_test(base64__round_trips_megabytes),
        cmocka_unit_test(text__finds_a_truncated_character),
        cmocka_unit_test(output__notes_mark_new_attempts_and_missing_bytes),
        cmocka_unit_test(output__malformed_input_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
