/* SPDX-License-Identifier: Apache-2.0 */
/* test_cause.c - the cause of a failed program, its last lines, and its `raised` lines. */
#include <stdlib.h>
#include <string.h>

#include "kinds/command/run/output/cause.h"
#include "kinds/command/run/output/progress.h"
#include "kinds/command/run/output/tail.h"
#include "tests/unit/check.h"

#define TRACEBACK "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\n    f()\n    ^^^\n"

static char *lines_of(const char *output, size_t most)
{
    struct tail t = {.len = 0};

    tail_add(&t, output, strlen(output));
    return tail_lines(&t, most);
}

static void expect_cause(const char *output, const char *cause)
{
    char *lines = lines_of(output, TAIL_KEPT_BYTES), found[CAUSE_LINE_BYTES];

    cause_find(lines, found);
    free(lines);
    assert_string_equal(found, cause);
}

static void expect_lines(const char *output, size_t most, const char *expected)
{
    char *lines = lines_of(output, most);

    assert_string_equal(lines, expected);
    free(lines);
}

static void cause__of_python_is_the_last_exception(void **state)
{
    (void)state;
    expect_cause(TRACEBACK
                 "KeyError: 'a'\n\nDuring handling of the above exception, another exception occurred:\n\n" TRACEBACK
                 "ValueError: b\n",
                 "ValueError: b");
    expect_cause(TRACEBACK "ValueError: first\nError: second\n  third\n", "ValueError: first");
    expect_cause(TRACEBACK "AssertionError: \nArrays are not equal\n\n x: 1\n", "AssertionError: Arrays are not equal");
    expect_cause(TRACEBACK "KeyboardInterrupt\nmake: *** [Makefile:2: all] Error 1\n", "KeyboardInterrupt");
    expect_cause("  File \"a.py\", line 1\n    x = (1\n        ^\nSyntaxError: '(' was never closed\nbye\n",
                 "SyntaxError: '(' was never closed");
    expect_cause(TRACEBACK "OSError: real\nException ignored in: <function A.__del__ at 0x7f>\n" TRACEBACK
                           "AttributeError: late\n",
                 "OSError: real");
    expect_cause("  + Exception Group Traceback (most recent call last):\n  |   File \"a.py\", line 4, in f\n"
                 "  | ExceptionGroup: two (1 sub-exception)\n  +-+---------------- 1 ----------------\n"
                 "    | Traceback (most recent call last):\n    |   File \"a.py\", line 3, in f\n"
                 "    | ZeroDivisionError: division by zero\n    +------------------------------------\n",
                 "ZeroDivisionError: division by zero");
}

static void cause__of_other_runtimes_precedes_their_stack(void **state)
{
    (void)state;
    expect_cause("Error in f() : \n  too long\nCalls: g -> f\nIn addition: Warning message:\nIn f() : w\n"
                 "Execution halted\n",
                 "Error in f() : too long");
    expect_cause("node:fs:573\n  return binding.open(\n  ^\n\nError: ENOENT: no such file\n    at Object.openSync "
                 "(node:fs:573:18) {\n  errno: -2\n}\n\nNode.js v20.20.2\n",
                 "Error: ENOENT: no such file");
    expect_cause("TypeError [ERR_X]: no\n    at f (a.js:1:1)\n\nNode.js v20.20.2\n", "TypeError [ERR_X]: no");
    expect_cause("[eval]:1\nthrow \"s\"\n^\ns\n(Use `node --trace-uncaught ...` to show where)\n\nNode.js v20.20.2\n",
                 "s");
    expect_cause(
        "\nthread 'main' (18348) panicked at a.rs:1:34:\nindex out of bounds\nnote: run with `RUST_BACKTRACE=1`\n",
        "panicked at a.rs:1:34: index out of bounds");
    expect_cause("Exception in thread \"pool-7\" java.lang.ArithmeticException: / by zero\n\tat A.main(A.java:1)\n",
                 "java.lang.ArithmeticException: / by zero");
    expect_cause("panic: no\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:2 +0x25\n", "panic: no");
    expect_cause("ERROR: LoadError: no\nStacktrace:\n [1] f()\nin expression starting at a.jl:1\n",
                 "ERROR: LoadError: no");
    expect_cause("terminate called after throwing an instance of 'std::out_of_range'\n  what():  stoi\n",
                 "what():  stoi");
}

static void cause__is_otherwise_the_last_line_that_is_not_indented(void **state)
{
    (void)state;
    expect_cause("", "");
    expect_cause(" \n\r\n", "");
    expect_cause("Error: trying again\ncat: x: No such file or directory\n\n", "cat: x: No such file or directory");
    expect_cause("a.rb:1:in `/': divided by 0\n\tfrom a.rb:1\n", "a.rb:1:in `/': divided by 0");
    expect_cause("  only\n  indented", "indented");
    expect_cause("sort: invalid option -- 'Q'\nTry 'sort --help' for more information.\n",
                 "sort: invalid option -- 'Q'");
    expect_cause("grep: no\nUsage: grep [OPTION]...\nTry 'grep --help' for more information.\n", "grep: no");
    expect_cause("xz: no\nxz: Try `xz --help' for more information.\n", "xz: no");
    expect_cause("Unknown option: -Q\nusage: python3 [option]\nTry `python -h' for more.\n", "Unknown option: -Q");
    expect_cause("error: no\n\nUsage: uv [OPTIONS]\n\nFor more information, try '--help'.\n", "error: no");
    expect_cause("Usage: grep [OPTION]...\nTry 'grep --help' for more information.\n", "Usage: grep [OPTION]...");
    expect_cause("loading\nusage: fit SEED\n", "usage: fit SEED");
    expect_cause("ends with a colon:\n", "ends with a colon:");
}

static void cause__is_cut_between_characters(void **state)
{
    char line[CAUSE_LINE_BYTES * 2 + 1] = "", found[CAUSE_LINE_BYTES];

    (void)state;
    for (size_t at = 0; at + 3 < sizeof line; at += 3)
        memcpy(line + at, "\xe2\x82\xac", 4);
    cause_find(line, found);
    assert_int_equal(strlen(found), 198);
    assert_string_equal(found + 192, "\xe2\x82\xac...");
}

static void tail__lines_read_as_on_a_terminal(void **state)
{
    (void)state;
    expect_lines("\n\na\r\n\n\tb \n\n", 99, "a\n\n    b");
    expect_lines("first\n10%\r20%\r\x1b[1;31mfailed\x1b[0m\r\n", 99, "first\nfailed");
    expect_lines("\xff\x01\x1b]x\x1b[", 99, "???]x?[");
    expect_lines("one\ntwo\nthree", 9, "two\nthree");
    expect_lines("one\ntwo\nthree", 8, "three");
    expect_lines("\xc3\xb6\xc3\xb6", 3, "\xc3\xb6");
}

static struct progress read_bytewise(const char *text)
{
    struct progress p = {0};
    double          value;

    for (; *text; text++)
        progress_read(&p, text, 1, &value);
    return p;
}

static void progress__keeps_the_latest_raised_line(void **state)
{
    static const char *const ignored[] = {"raised 3 A", "raised\n", "raised -1 A\n", "raised 3x\n",
                                          "raised 1234567890\n"};
    struct progress          p = read_bytewise("raised 1 A\nprogress 0.5\nraised 12 KeyError: 'a'\nother\n");
    char                     too_long[1000] = "raised 2 ";

    (void)state;
    assert_int_equal(p.raised, 12);
    assert_string_equal(p.exception, " KeyError: 'a'");
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++)
        assert_int_equal(read_bytewise(ignored[i]).raised, 0);
    memset(too_long + 9, 'x', 900);
    too_long[909] = '\n';
    assert_int_equal(read_bytewise(too_long).raised, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cause__of_python_is_the_last_exception),
        cmocka_unit_test(cause__of_other_runtimes_precedes_their_stack),
        cmocka_unit_test(cause__is_otherwise_the_last_line_that_is_not_indented),
        cmocka_unit_test(cause__is_cut_between_characters),
        cmocka_unit_test(tail__lines_read_as_on_a_terminal),
        cmocka_unit_test(progress__keeps_the_latest_raised_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
