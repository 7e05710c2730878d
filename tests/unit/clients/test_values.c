/* SPDX-License-Identifier: Apache-2.0 */
/* test_values.c - filling a text with the values that a job has stored. */
#include "cli/values.h"
#include "tests/unit/check.h"

static void placeholders__get_their_value_or_are_refused(void **state)
{
    static const struct {
        const char *values, *command, *text, *filled; /* NULL: refused */
    } rows[] = {
        {"{\"f\":\"d/a.b\"}", "", "{f} {1/.} {//} {index} ${f}", "d/a.b a d 7 ${f}"},
        {"{\"a\":\"x.y\",\"a.\":\"z\",\"index\":0}", "", "{a.} {index}", "z 0"},
        {"{\"rate\":\"t\",\"n\":\"1\",\"arg2\":\"2\",\"l-rate\":\"3\"}", "f -n '{1}' '{2}' '--l-rate={3}'", "{3}{2}{1}",
         "321"},
        {"{\"n\":\"1\",\"n_\":\"2\"}", "f -n '{1}' -n '{2}'", "{2}", NULL},
        {"{\"a\":\"1\",\"b\":\"2\"}", "", "{}", NULL},
        {"{\"seed\":\"1\"}", "", "{sed}", NULL},
        {"{\"SEED\":\"1\",\"n\":\"2\",\"N\":\"3\"}", "", "{seed}{n}{N}", "123"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        json_t      *values = json_loads(rows[i].values, 0, NULL);
        struct buf   out = {0};
        struct fault why;
        enum err     e = values_fill(rows[i].text, &(struct job_values){values, 7, rows[i].command}, &out, &why);

        assert_int_equal(e, rows[i].filled ? ERR_OK : ERR_PARAM);
        if (rows[i].filled)
            assert_string_equal(out.data, rows[i].filled);
        buf_free(&out);
        json_decref(values);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(placeholders__get_their_value_or_are_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
