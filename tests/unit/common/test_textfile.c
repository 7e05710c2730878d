/* SPDX-License-Identifier: Apache-2.0 */
/* test_textfile.c - text files read the same in any encoding and with any line endings. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/textfile.h"
#include "tests/unit/check.h"

static void check_plain(const char *saved, size_t len, const char *expected)
{
    struct buf text = {0};

    buf_append(&text, saved, len);
    textfile_plain(&text);
    assert_string_equal(text.data, expected);
    assert_int_equal(text.len, strlen(expected));
    buf_free(&text);
}

#define PLAIN(saved, expected) check_plain(saved, sizeof(saved) - 1, expected)

static void text__is_normalised_to_utf8_and_newlines(void **state)
{
    (void)state;
    PLAIN("", "");
    PLAIN("a", "a");
    PLAIN("a\nb", "a\nb");
    PLAIN("\xef\xbb\xbf"
          "a\r\nb\r\n",
          "a\nb\n");
    PLAIN("a\rb\r\r", "a\nb\n\n"); /* classic Mac OS */
    PLAIN("\xff\xfe"
          "a\0\r\0\n\0\xe4\0",
          "a\n\xc3\xa4");
    PLAIN("\xfe\xff\0a\x20\xac\xd8\x3d\xde\x00", "a\xe2\x82\xac\xf0\x9f\x98\x80");
    PLAIN("a\0b\0", "ab"); /* UTF-16 without a byte order mark */
    PLAIN("\0a\0b", "ab");
    PLAIN("\xff\xfe"
          "a\0\x3d\xd8",
          "a\xef\xbf\xbd"); /* an unpaired surrogate */
    PLAIN("\xff\xfe", "");
}

static void text__that_is_not_utf8_is_reported_with_its_line(void **state)
{
    struct buf   text = {0};
    struct fault why;

    (void)state;
    buf_text(&text, "{\n\"M\xc3\xbcller\"");
    assert_int_equal(textfile_check(&text, "list", &why), ERR_OK);
    buf_text(&text, "\n\"M\xfcller\"}");
    assert_int_equal(textfile_check(&text, "list", &why), ERR_CONFIG);
    assert_non_null(strstr(why.detail, "list, line 3: not UTF-8 (byte 0xfc)"));
    buf_free(&text);
}

static void lines__are_trimmed_and_empty_ones_skipped(void **state)
{
    char  text[] = "\n  one two \t\n \n\nthree", *rest = text;
    int   number = 0;
    char *line = text_next_line(&rest, &number);

    (void)state;
    assert_string_equal(line, "one two");
    assert_int_equal(number, 2);
    assert_string_equal(text_next_line(&rest, &number), "three");
    assert_int_equal(number, 5);
    assert_null(text_next_line(&rest, &number));
}

static void words__are_separated_by_whitespace_and_commas(void **state)
{
    static const char *const lists[] = {"hash,image", "hash image", " hash ,\timage,\r\n", ",hash\n\nimage"};
    char                     none[] = " ,, ", *nothing = none;

    (void)state;
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        char *copy = xstrdup(lists[i]), *rest = copy;

        assert_string_equal(text_next_word(&rest), "hash");
        assert_string_equal(text_next_word(&rest), "image");
        assert_null(text_next_word(&rest));
        free(copy);
    }
    assert_null(text_next_word(&nothing));
}

/* The pipe stays open, because the process that wrote the key may keep running. */
static void key__is_the_first_non_empty_line(void **state)
{
    static const char saved[] = "\xef\xbb\xbf\r\n  secret \r\n";
    int               ends[2];
    char              path[32], *key = NULL;
    struct fault      why;

    (void)state;
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], saved, sizeof saved - 1), sizeof saved - 1);
    snprintf(path, sizeof path, "/proc/self/fd/%d", ends[0]);
    assert_int_equal(textfile_read_key(path, &key, &why), ERR_OK);
    assert_string_equal(key, "secret");
    free(key);
    assert_int_equal(textfile_read_key("/dev/null", &key, &why), ERR_OK);
    assert_string_equal(key, "");
    free(key);
    assert_int_equal(textfile_read_key("/nowhere", &key, &why), ERR_CONFIG);
    assert_string_equal(why.detail, "/nowhere: No such file or directory");
    close(ends[0]);
    close(ends[1]);
}

static void file__that_is_too_long_is_rejected(void **state)
{
    struct buf   text = {0};
    struct fault why;

    (void)state;
    assert_int_equal(textfile_read("/dev/zero", 100, &text, &why), ERR_CONFIG);
    assert_string_equal(why.detail, "/dev/zero: File too large");
    buf_free(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text__is_normalised_to_utf8_and_newlines),
        cmocka_unit_test(text__that_is_not_utf8_is_reported_with_its_line),
        cmocka_unit_test(lines__are_trimmed_and_empty_ones_skipped),
        cmocka_unit_test(words__are_separated_by_whitespace_and_commas),
        cmocka_unit_test(key__is_the_first_non_empty_line),
        cmocka_unit_test(file__that_is_too_long_is_rejected),
    };

    return cmocka_run_group_tests_name("textfile", tests, NULL, NULL);
}
