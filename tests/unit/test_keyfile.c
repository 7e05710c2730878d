/* SPDX-License-Identifier: Apache-2.0 */
/* test_keyfile.c - each form of a line, and what is said of a wrong one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/keyfile.h"
#include "common/clock.h"
#include "tests/unit/check.h"

#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789ABCDEF"
#define LOWER "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static enum err read_text(const char *text, struct key **keys, int *count, struct fault *why)
{
    char     path[] = "/tmp/millrace-keys-XXXXXX";
    int      fd = mkstemp(path);
    enum err e;

    assert_true(fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text));
    close(fd);
    e = keyfile_read("KEYS", path, keys, count, why);
    unlink(path);
    return e;
}

static void keys__have_todays_rights_without_a_role(void **state)
{
    static const struct {
        const char *line, *name;
    } plain[] = {{"ann:" HASH, "ann"},   {"ann: " HASH "  -", "ann"}, {HASH "  -", ""},     {HASH, ""},
                 {HASH "  key.txt", ""}, {"ann:" HASH "\t*x", "ann"}, {HASH ":" HASH, HASH}};
    struct fault why;
    struct key  *keys;
    int          count;

    (void)state;
    for (size_t i = 0; i < sizeof plain / sizeof *plain; i++) {
        assert_int_equal(read_text(plain[i].line, &keys, &count, &why), ERR_OK);
        assert_int_equal(count, 1);
        assert_string_equal(keys->name, plain[i].name);
        assert_string_equal(keys->hash, LOWER);
        assert_true(keys->is_plain && keys->role == ROLE_ADMIN && !keys->expires_ms && keys->weight == 1);
        keys_free(keys, count);
    }
}

static void keys__have_a_role_and_options(void **state)
{
    struct fault why;
    struct key  *keys;
    int          count;

    (void)state;
    assert_int_equal(read_text("# people\nann:" HASH ":submit:weight=5:expires=2027-02-28\n\nwim:" HASH ":worker\n",
                               &keys, &count, &why),
                     ERR_OK);
    assert_int_equal(count, 2);
    assert_true(keys[0].role == ROLE_SUBMIT && !keys[0].is_plain && keys[0].weight == 5);
    assert_int_equal(keys[0].expires_ms, wall_parse("2027-03-01T00:00:00Z"));
    assert_true(keys[1].role == ROLE_WORKER && keys[1].weight == 1 && !keys[1].expires_ms);
    keys_free(keys, count);
}

static void keys__that_are_wrong_are_refused_with_their_line(void **state)
{
    static const char *const wrong[][2] = {{"ann", "NAME:SHA256HEX"},
                                           {":" HASH, "NAME:SHA256HEX"},
                                           {"ann:" HASH ":", "no role ''"},
                                           {"ann:" HASH ":root", "no role 'root'"},
                                           {HASH ":submit", "NAME:SHA256HEX"},
                                           {"ann:" HASH ":submit:wait=5", "no option 'wait'"},
                                           {"ann:" HASH ":submit:", "no option ''"},
                                           {"ann:" HASH ":submit:weight", "weight="},
                                           {"ann:" HASH ":submit:weight=0", "from 1 to 1000"},
                                           {"ann:" HASH ":submit:weight=1001", "from 1 to 1000"},
                                           {"ann:" HASH ":submit:weight=-1", "from 1 to 1000"},
                                           {"ann:" HASH ":submit:rate=100", "100/s"},
                                           {"ann:" HASH ":submit:rate=0/s", "100/s"},
                                           {"ann:" HASH ":submit:rate=/s", "100/s"},
                                           {"ann:" HASH ":submit:rate=1000001/s", "100/s"},
                                           {"ann:" HASH ":submit:waiting=0", "1 or more"},
                                           {"ann:" HASH ":submit:bytes=1X", "500M"},
                                           {"ann:" HASH ":submit:expires=soon", "last day"},
                                           {"ann:" HASH ":submit:expires=2027-02-32", "last day"},
                                           {"a\x01:" HASH ":submit", "a name of 1 to 128 bytes"}};
    struct fault             why;
    struct key              *keys;
    char                     text[512];
    int                      count;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        snprintf(text, sizeof text, "bob:" HASH "\n%s\n", wrong[i][0]);
        if (read_text(text, &keys, &count, &why) != ERR_CONFIG)
            fail_msg("%s is taken", wrong[i][0]);
        if (!strstr(why.detail, "line 2: ") || !strstr(why.detail, wrong[i][1]))
            fail_msg("%s: %s", wrong[i][0], why.detail);
    }
    assert_int_equal(read_text("# nobody\n", &keys, &count, &why), ERR_CONFIG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys__have_todays_rights_without_a_role),
        cmocka_unit_test(keys__have_a_role_and_options),
        cmocka_unit_test(keys__that_are_wrong_are_refused_with_their_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
