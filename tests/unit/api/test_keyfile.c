/* SPDX-License-Identifier: Apache-2.0 */
/* test_keyfile.c - each form of a line, and what is said of a wrong one. */
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/auth/auth.h"
#include "api/auth/keyfile.h"
#include "common/clock.h"
#include "tests/unit/check.h"

#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789ABCDEF"
#define LOWER "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define OTHER "fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210"

static enum err read_bytes(const char *text, size_t len, unsigned flags, struct key **keys, int *count,
                           struct fault *why)
{
    char     path[] = "/tmp/millrace-keys-XXXXXX";
    int      fd = mkstemp(path);
    enum err e;

    assert_true(fd >= 0 && write(fd, text, len) == (ssize_t)len);
    close(fd);
    e = keyfile_read("KEYS", path, flags, keys, count, why);
    unlink(path);
    return e;
}

static enum err read_text(const char *text, struct key **keys, int *count, struct fault *why)
{
    return read_bytes(text, strlen(text), 0, keys, count, why);
}

/* The file is refused at its second line, with these words. */
static void check_refused(const char *text, size_t len, unsigned flags, const char *words)
{
    struct fault why;
    struct key  *keys;
    int          count;

    if (read_bytes(text, len, flags, &keys, &count, &why) != ERR_CONFIG)
        fail_msg("%s is taken", text);
    if (!strstr(why.detail, "line 2: ") || !strstr(why.detail, words))
        fail_msg("%s: %s", text, why.detail);
}

#define REFUSED(text, flags, words) check_refused(text, sizeof(text) - 1, flags, words)

static void keys__of_one_name_share_environments_and_commands(void **state)
{
    struct fault why;
    struct key  *keys;
    int          count;

    (void)state;
    assert_int_equal(read_text("ann:" HASH ":submit:environments=a,b # commands=any, once only a comment\n"
                               "ann:" OTHER ":submit:environments=c:commands=none",
                               &keys, &count, &why),
                     ERR_OK);
    assert_string_equal(keys[0].environments, "a,b,c");
    assert_true(keys[0].has_no_commands);
    keys_free(keys, count);
    REFUSED("\nann:" HASH ":submit:commands=wc", 0, "only the value none");
    REFUSED("\nann:" HASH ":submit:environments=", 0, "names with commas");
    REFUSED("\nann:" HASH ":submit:environments=a,commands=none", 0, "names with commas");
    REFUSED("\nann:" HASH ":submit:commands=none", KEYFILE_PROGRAMS_ONLY, "the only options");
}

static void keys__have_todays_rights_without_a_role(void **state)
{
    static const struct {
        const char *line, *name;
    } plain[] = {{"ann:" HASH, "ann"},
                 {"ann: " HASH "  -", "ann"},
                 {HASH "  -", ""},
                 {HASH, ""},
                 {HASH "  key.txt", ""},
                 {"ann:" HASH "\t*x", "ann"},
                 {HASH ":" HASH, HASH},
                 {"ann:" HASH " -", "ann"},
                 {"ann:" HASH " *-", "ann"},
                 {"ann:" HASH "  ann.key", "ann"},
                 {HASH "  ann", ""},
                 {HASH "  admin", ""},
                 {"ann:" HASH "  - # note: her laptop", "ann"},
                 {"ann:" HASH " # ops:admin, see:readme, migrate=no", "ann"}};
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
    assert_int_equal(read_text("# people\nann:" HASH ":submit:weight=5:expires=2027-02-28\n\nwim:" OTHER ":worker\n",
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
                                           {"a\x01:" HASH ":submit", "the key's name has an invisible code"}};
    struct fault             why;
    struct key              *keys;
    char                     text[512];
    int                      count;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        snprintf(text, sizeof text, "bob:" OTHER "\n%s\n", wrong[i][0]);
        check_refused(text, strlen(text), 0, wrong[i][1]);
    }
    assert_int_equal(read_text("# nobody\n", &keys, &count, &why), ERR_CONFIG);
}

static void rights__are_read_after_every_form_of_a_key(void **state)
{
    static const char *const forms[] = {"ann:" HASH,       "ann:" HASH "  -",       "ann:" HASH " -",
                                        "ann:" HASH " *-", "ann:" HASH "  ann.key", HASH "  ann",
                                        HASH " *ann"};
    static const char *const rights[] = {":submit:rate=5/s",     " :submit:rate=5/s",
                                         " submit rate=5/s",     "\tsubmit\trate=5/s",
                                         " : submit : rate=5/s", ":submit:rate=5/s  # her laptop"};
    struct fault             why;
    struct key              *keys;
    char                     text[256];
    int                      count;

    (void)state;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        for (size_t k = 0; k < sizeof rights / sizeof *rights; k++) {
            snprintf(text, sizeof text, "%s%s\n", forms[i], rights[k]);
            if (read_text(text, &keys, &count, &why))
                fail_msg("%s: %s", text, why.detail);
            assert_string_equal(keys->name, "ann");
            assert_true(count == 1 && keys->role == ROLE_SUBMIT && !keys->is_plain && keys->quota.rate == 5);
            keys_free(keys, count);
        }
    }
}

static void text__that_may_restrict_a_key_is_never_skipped(void **state)
{
    static const char *const wrong[][2] = {
        {"ann:" HASH " readonly", "no role 'readonly'"},
        {"ann:" HASH " Submit", "no role 'Submit'"},
        {"ann:" HASH " submit.", "no role 'submit.'"},
        {"ann:" HASH "  -submit", "no role '-submit'"},
        {"ann:" HASH "  - expires=2020-01-01", "no role 'expires="},
        {"ann:" HASH " bytes=1.5G", "no role 'bytes="},
        {"ann:" HASH "  -cleo:" OTHER, "no role '-cleo'"}, /* two lines without a line end between them */
        {"ann:" HASH " # laptop:submit", "before the #"},
        {"ann:" HASH ":submit # rate=5/s", "before the #"},
        {"ann:" HASH ":submit:expires=2020-01-01:expires=2099-01-01", "expires= is given twice"},
        {"ann:" HASH ":submit:expires=2027-02-30", "last day"},
        {HASH "  -:submit", "needs a name"},
        {HASH "  submit", "needs a name"},
        {HASH "  READ", "no role 'READ'"},
        {HASH "  ann,submit", "no role 'ann,submit'"},
        {HASH "  ann\xc2\xa0submit", "no role"},
        {HASH "  ann laptop", "no role 'laptop'"},
        {"// ann:" HASH, "a comment begins with #"},
        {";ann:" HASH, "a comment begins with #"},
        {"bob:" OTHER ":submit", "line 1 has the same key"}};
    char text[512];

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        snprintf(text, sizeof text, "bob:" OTHER "\n%s\n", wrong[i][0]);
        check_refused(text, strlen(text), 0, wrong[i][1]);
    }
    REFUSED("bob:" OTHER "\nann:" HASH "\0:submit\n", 0, "NUL");
    REFUSED("ann:" HASH "\r:submit\n", 0, "NAME:SHA256HEX");
    REFUSED("ann:" HASH ":read:expires=2020-01-01\nann:" LOWER ":read\n", 0, "line 1 has the same key");
    REFUSED("ann:" HASH ":submit\nbob:" HASH ":submit\n", 0, "line 1 has the same key");
}

static void rights__are_read_at_the_end_of_a_very_long_line(void **state)
{
    struct fault why;
    struct key  *keys;
    char        *text;
    int          count;

    (void)state;
    assert_true(asprintf(&text, "ann:" HASH "%*s", 1 << 20, ":read") > 0);
    assert_int_equal(read_text(text, &keys, &count, &why), ERR_OK);
    assert_int_equal(keys->role, ROLE_READ);
    keys_free(keys, count);
    free(text);
}

static void a_comment__stays_one_after_an_invisible_character(void **state)
{
    struct fault why;
    struct key  *keys;
    int          count;

    (void)state;
    assert_int_equal(read_text("bob:" OTHER "\n\xef\xbb\xbf#ann:" HASH "\n\xc2\xa0 #ann:" HASH, &keys, &count, &why),
                     ERR_OK);
    assert_int_equal(count, 1);
    keys_free(keys, count);
}

static void keys__of_one_name_have_the_lowest_weight_and_slots(void **state)
{
    static const char text[] = "zoe:" OTHER ":submit:slots=8\n"
                               "ann:1111111111111111111111111111111111111111111111111111111111111111:submit\n"
                               "zoe:" HASH ":submit:slots=2:weight=3\n"
                               "zoe:" HASH ":submit:slots=2:weight=3\n";
    struct fault      why;
    struct key       *keys;
    int               count;

    (void)state;
    assert_int_equal(read_text(text, &keys, &count, &why), ERR_OK);
    assert_int_equal(count, 4);
    assert_string_equal(keys[0].hash, OTHER);
    assert_true(keys[0].slots == 2 && keys[0].weight == 3 && keys[2].slots == 2 && keys[2].weight == 3);
    assert_true(keys[1].slots == 0 && keys[1].weight == 1);
    keys_free(keys, count);
}

static void keys__of_one_name_have_the_same_pools(void **state)
{
#define LIMITED "ann:" OTHER ":submit:pools=default,large\n"
    struct fault why;
    struct key  *keys;
    int          count;

    (void)state;
    assert_int_equal(read_text("ann:" HASH " # pools=2\n" LIMITED, &keys, &count, &why), ERR_OK);
    assert_int_equal(keys[0].pool_count, 2);
    assert_string_equal(keys[0].pools[1], "large");
    keys_free(keys, count);
    REFUSED(LIMITED "ann:" HASH ":submit:pools=arm", 0, "other pools=");
    REFUSED(LIMITED "bob:" HASH ":submit:pools=", 0, "pools= takes");
    REFUSED(LIMITED "bob:" HASH ":submit:pools=a,", 0, "pools= takes");
    REFUSED(LIMITED "bob:" HASH ":submit:pools=a+b", 0, "pools= takes");
    REFUSED(LIMITED "bob:" HASH ":submit:pools=a,b,c,d,e,f,g,h,i", 0, "pools= takes");
    REFUSED(LIMITED "bob:" HASH ":submit # lab:pools=a", 0, "the comment has");
}

static void program_keys__have_no_rights_that_nothing_enforces(void **state)
{
#define GOOD "bob:" OTHER ":submit:expires=2027-01-01\n"
    (void)state;
    REFUSED(GOOD "ann:" HASH ":read", KEYFILE_PROGRAMS_ONLY, "the role read may not");
    REFUSED(GOOD "ann:" HASH ":worker", KEYFILE_PROGRAMS_ONLY, "the role worker may not");
    REFUSED(GOOD "ann:" HASH ":submit:rate=1/s", KEYFILE_PROGRAMS_ONLY, "limits need");
    REFUSED(GOOD "ann:" HASH ":submit:slots=1", KEYFILE_PROGRAMS_ONLY, "limits need");
}

static void append(int fd, const char *text) { assert_int_equal(write(fd, text, strlen(text)), strlen(text)); }

static void a_file__is_read_again_when_it_has_stopped_changing(void **state)
{
    char         path[] = "/tmp/millrace-keys-XXXXXX";
    int          fd = mkstemp(path);
    struct auth *auth;
    struct fault why;

    (void)state;
    append(fd, "bob:" OTHER "\n");
    assert_int_equal(auth_load("KEYS", path, 0, &auth, &why), ERR_OK);
    append(fd, "ann:" HASH);
    auth_look(auth);
    assert_null(auth_named(auth, "ann"));
    append(fd, ":read\n");
    auth_look(auth);
    auth_look(auth);
    assert_int_equal(auth_named(auth, "ann")->role, ROLE_READ);

    assert_int_equal(ftruncate(fd, 0) || lseek(fd, 0, SEEK_SET), 0);
    for (int look = 0; look < 4; look++) { /* or after a second, if it never stops */
        append(fd, "# nobody\n");
        auth_look(auth);
    }
    assert_null(auth_named(auth, "ann"));
    auth_free(auth);
    close(fd);
    unlink(path);
}

static void rewrite(struct auth *auth, int fd, const char *text, size_t len)
{
    assert_int_equal(ftruncate(fd, 0), 0);
    assert_int_equal(pwrite(fd, text, len, 0), len);
    auth_look(auth);
    auth_look(auth);
}

/* The keys after the file has changed from `before` to `after`, which may contain NULs. */
#define RELOADED(before, after) reloaded(before, after, sizeof(after) - 1)
static struct auth *reloaded(const char *before, const char *after, size_t len)
{
    char         path[] = "/tmp/millrace-keys-XXXXXX";
    int          fd = mkstemp(path);
    struct auth *auth;

    append(fd, before);
    assert_int_equal(auth_load("KEYS", path, 0, &auth, NULL), ERR_OK);
    rewrite(auth, fd, after, len);
    close(fd);
    unlink(path);
    return auth;
}

static void a_file_with_errors__keeps_only_old_keys_that_have_a_valid_line(void **)
{
    const char  *both = "ann:" HASH ":admin\nbob:" OTHER "\n";
    struct auth *without_ann[] = {
        RELOADED(both, "nonsense\nbob:" OTHER "\n"),
        RELOADED(both, "bob:" OTHER "\n// ann:" HASH ":admin\n"),
        RELOADED(both, "ann:" HASH ":raed\nbob:" OTHER "\n"),
        RELOADED(both, "ann:" HASH "\0\0\0\nbob:" OTHER "\n"),
        RELOADED(both, "ann:" HASH ":admin\nbob:" OTHER "\nann:" HASH ":read\n"),
        RELOADED("bob:" OTHER "\n", "ann:" HASH ":admin\nbob:" OTHER "\nnonsense\n"),
    };

    for (size_t i = 0; i < countof(without_ann); i++) {
        assert_null(auth_named(without_ann[i], "ann"));
        assert_int_equal(auth_named(without_ann[i], "bob")->role, ROLE_ADMIN);
        auth_free(without_ann[i]);
    }
}

static void a_file_with_errors__lowers_rights_and_lifts_no_limit_of_a_name(void **)
{
    struct auth      *auth = RELOADED("ann:" HASH ":admin\nann:" OTHER ":submit:commands=none:slots=2:pools=large\n",
                                      "ann:" HASH ":submit\nann:" OTHER ":submit:comands=none:slots=2:pools=large\n");
    const struct key *ann = auth_named(auth, "ann");

    assert_true(ann->role == ROLE_SUBMIT && ann->has_no_commands && ann->slots == 2 && ann->pool_count == 1);
    auth_free(auth);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys__of_one_name_share_environments_and_commands),
        cmocka_unit_test(keys__have_todays_rights_without_a_role),
        cmocka_unit_test(keys__have_a_role_and_options),
        cmocka_unit_test(keys__that_are_wrong_are_refused_with_their_line),
        cmocka_unit_test(rights__are_read_after_every_form_of_a_key),
        cmocka_unit_test(text__that_may_restrict_a_key_is_never_skipped),
        cmocka_unit_test(rights__are_read_at_the_end_of_a_very_long_line),
        cmocka_unit_test(a_comment__stays_one_after_an_invisible_character),
        cmocka_unit_test(keys__of_one_name_have_the_lowest_weight_and_slots),
        cmocka_unit_test(keys__of_one_name_have_the_same_pools),
        cmocka_unit_test(program_keys__have_no_rights_that_nothing_enforces),
        cmocka_unit_test(a_file__is_read_again_when_it_has_stopped_changing),
        cmocka_unit_test(a_file_with_errors__keeps_only_old_keys_that_have_a_valid_line),
        cmocka_unit_test(a_file_with_errors__lowers_rights_and_lifts_no_limit_of_a_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
