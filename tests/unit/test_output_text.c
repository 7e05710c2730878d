/* SPDX-License-Identifier: Apache-2.0 */
/* test_output_text.c - the way of a program's output: the tape that it is written to, and what readers get to see. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/results/output_text.h"
#include "common/base64.h"
#include "common/sys/ringbuf.h"
#include "common/text.h"
#include "tests/unit/check.h"

#define ROOM 16

union room {
    struct ringbuf ringbuf;
    char           bytes[sizeof(struct ringbuf) + ROOM];
};

/* What a reader gets who has read up to *from. */
static void expect_read(const struct ringbuf *t, uint64_t *from, uint64_t at, const char *text)
{
    char   out[ROOM + 1] = "";
    size_t len = ringbuf_read(t, ROOM, ROOM / 2, from, out);

    out[len] = '\0';
    assert_string_equal(out, text);
    assert_int_equal(*from, at);
    *from += len;
}

static void ringbuf__a_reader_gets_the_last_and_learns_what_he_missed(void **state)
{
    union room      room = {0};
    struct ringbuf *t = &room.ringbuf;
    uint64_t        from = 0;

    (void)state;
    expect_read(t, &from, 0, "");
    ringbuf_write(t, ROOM, "hello", 5);
    expect_read(t, &from, 0, "hello");
    expect_read(t, &from, 5, "");
    for (int i = 0; i < 5; i++) /* over the end of the room, and more than is read at a time */
        ringbuf_write(t, ROOM, "abc", 3);
    expect_read(t, &from, 12, "bcabcabc");
    ringbuf_write(t, ROOM, "0123456789abcdefghijklmnopqrstuvwxyz", 36);
    expect_read(t, &from, 48, "stuvwxyz");
    ringbuf_clear(t);
    from = 0;
    expect_read(t, &from, 0, "");
}

static void ringbuf__what_is_overwritten_meanwhile_is_left_out(void **state)
{
    union room room = {0};
    uint64_t   from = 0;

    (void)state;
    ringbuf_write(&room.ringbuf, ROOM, "01234567", 8);
    atomic_store(&room.ringbuf.begun, 19); /* somebody writes the bytes 8 to 18: of ours the first 3 may be gone */
    expect_read(&room.ringbuf, &from, 3, "34567");
    from = 0;
    atomic_store(&room.ringbuf.begun, UINT64_MAX);
    expect_read(&room.ringbuf, &from, 8, "");
    from = 1000; /* the writer has said less than before */
    expect_read(&room.ringbuf, &from, 1000, "");
}

static void base64__reads_what_it_writes(void **state)
{
    static const char *const wrong[] = {"A", "QQ=", "Q===", "QQ==QQ==", "Q\nQ=", "QQ=A"};
    char                     bytes[256];

    (void)state;
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (char)(i * 7);
    for (size_t len = 0; len < sizeof bytes; len++) {
        struct buf text = {0}, back = {0};
        char      *ended;

        base64_put(&text, bytes, len);
        ended = buf_detach(&text);
        assert_true(base64_read(ended, &back));
        assert_int_equal(back.len, len);
        if (len)
            assert_memory_equal(back.data, bytes, len);
        free(ended);
        buf_free(&back);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct buf back = {0};

        if (base64_read(wrong[i], &back))
            fail_msg("%s", wrong[i]);
        buf_free(&back);
    }
}

static void text__a_character_that_is_cut_short_is_found(void **state)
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

static void said__notes_stand_between_attempts_and_where_bytes_are_missing(void **state)
{
    static const char text[] = "1 16 5 3\nabc1 16 10 1\nd2 32 11 2\ne\n2 48 13 1\nf";
    const char       *at = text;
    struct said_place place = {0};
    struct said_piece piece;
    struct buf        out = {0};
    char             *ended;

    (void)state;
    while (said_next(&at, text + sizeof text - 1, &piece))
        said_put_text(&place, &piece, &out);
    ended = buf_detach(&out);
    assert_string_equal(ended,
                        "--- 5 bytes are missing ---\nabc\n--- 2 bytes are missing ---\nd\n--- attempt 2 ---\ne\n"
                        "--- attempt 2 ---\nf");
    assert_int_equal(place.next, 14);
    free(ended);
}

static void said__what_makes_no_sense_ends_it(void **state)
{
    static const char *const wrong[] = {"", "1 2 3 4", "1 2 3 4\nabc", "1 2 3 -1\nabc", "1 2 -3 1\nabc", "1 2 3\nabc"};
    struct said_piece        piece;
    struct said_kept         kept;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const char *at = wrong[i];

        assert_false(said_next(&at, wrong[i] + strlen(wrong[i]), &piece));
    }
    assert_false(said_read_kept("", &kept));
    assert_true(said_read_kept("name 10 20 30", &kept));
    assert_string_equal(kept.blob, "name");
    assert_int_equal(kept.end, 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ringbuf__a_reader_gets_the_last_and_learns_what_he_missed),
        cmocka_unit_test(ringbuf__what_is_overwritten_meanwhile_is_left_out),
        cmocka_unit_test(base64__reads_what_it_writes),
        cmocka_unit_test(text__a_character_that_is_cut_short_is_found),
        cmocka_unit_test(said__notes_stand_between_attempts_and_where_bytes_are_missing),
        cmocka_unit_test(said__what_makes_no_sense_ends_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
