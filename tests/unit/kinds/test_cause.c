/* SPDX-License-Identifier: Apache-2.0 */
/* test_cause.c - the cause of a failed program, its last lines, and its `raised` lines. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kinds/command/run/output/cause.h"
#include "kinds/command/run/output/progress.h"
#include "kinds/command/run/output/tail.h"
#include "tests/unit/check.h"

#define DASHES "--------------------------------------------------------------------------\n"
#define RULE "------------------------------\n"
#define TRACEBACK "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\n    f()\n    ^^^\n"

static char *lines_of(const char *output, size_t most)
{
    struct tail t = {.len = 0};

    tail_add(&t, output, strlen(output));
    return tail_lines(&t, most);
}

static void expect_cause(const char *output, const char *cause)
{
    char             *lines = lines_of(output, TAIL_KEPT_BYTES);
    struct cause_line found;

    cause_find(lines, &found);
    free(lines);
    assert_string_equal(found.text, cause);
}

static void expect_lines(const char *output, size_t most, const char *expected)
{
    char *lines = lines_of(output, most);

    assert_string_equal(lines, expected);
    free(lines);
}

static void cause__is_the_first_line_only_in_a_frame_of_mpi(void **state)
{
    (void)state;
    expect_cause("noise\n" DASHES "No network\nwas found\n" DASHES, "No network");
    expect_cause(DASHES "a warning\n" DASHES "no mesh\n", "no mesh");
    expect_cause(RULE "Starting\nERROR: no input\n" RULE, "ERROR: no input");
}

static void cause__of_python_is_the_last_exception(void **state)
{
    (void)state;
    expect_cause(TRACEBACK
                 "KeyError: 'a'\n\nDuring handling of the above exception, another exception occurred:\n\n" TRACEBACK
                 "ValueError: b\n",
                 "ValueError: b");
    expect_cause(TRACEBACK "ValueError: first\nError: second\n  third\n",
                 "ValueError: first; last message: Error: second");
    expect_cause(TRACEBACK "AssertionError: \nArrays are not equal\n\n x: 1\n", "AssertionError: Arrays are not equal");
    expect_cause(TRACEBACK "KeyboardInterrupt\nmake: *** [Makefile:2: all] Error 1\n", "KeyboardInterrupt");
    expect_cause("  File \"a.py\", line 1\n    x = (1\n        ^\nSyntaxError: '(' was never closed\n",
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

static void cause__has_the_last_message_after_an_error_that_may_have_been_handled(void **state)
{
    (void)state;
    expect_cause(TRACEBACK "OSError: no cache\nstep 1\nno fit\nmake: *** [all] Error 1\n",
                 "OSError: no cache; last message: no fit");
    expect_cause(TRACEBACK "OSError: a\nERROR:root:no rows\nINFO:root:cleaning up\n12:00 [DEBUG] bye\n",
                 "OSError: a; last message: ERROR:root:no rows");
    expect_cause(TRACEBACK "OSError: a\nError in f() : no data\nCalls: g -> f\nExecution halted\n",
                 "OSError: a; last message: Error in f() : no data");
    expect_cause("java.io.IOException: a\n\tat A.main(A.java:1)\nno fit\n",
                 "java.io.IOException: a; last message: no fit");
    expect_cause("panic: a\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:2 +0x25\nexit status 2\nno fit\n",
                 "panic: a; last message: no fit");
    expect_cause(TRACEBACK "OSError: a\nno fit\n" DASHES "mpirun detected\n" DASHES,
                 "OSError: a; last message: no fit");
    expect_cause(TRACEBACK "OSError: a\n" DASHES "mpirun detected\n" DASHES, "OSError: a");
    expect_cause(TRACEBACK "OSError: a\nt.py:2: UserWarning: leaked semaphore\n  warnings.warn(\n", "OSError: a");
}

static void cause__keeps_the_beginning_of_two_long_messages(void **state)
{
    char              output[CAUSE_LINE_BYTES * 3];
    struct cause_line found;

    (void)state;
    snprintf(output, sizeof output, TRACEBACK "OSError: %0*d\nno fit %0*d", CAUSE_LINE_BYTES, 0, CAUSE_LINE_BYTES, 0);
    cause_find(output, &found);
    assert_int_equal(strlen(found.text), CAUSE_LINE_BYTES - 1);
    assert_non_null(strstr(found.text, "0...; last message: no fit 0"));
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
    char              line[CAUSE_LINE_BYTES * 2 + 1] = "";
    struct cause_line found;

    (void)state;
    for (size_t at = 0; at + 3 < sizeof line; at += 3)
        memcpy(line + at, "\xe2\x82\xac", 4);
    cause_find(line, &found);
    assert_int_equal(strlen(found.text), 198);
    assert_string_equal(found.text + 192, "\xe2\x82\xac...");
}

static void expect_judged(const char *output, bool is_memory)
{
    struct cause_line found;

    cause_find(output, &found);
    if (found.is_memory != is_memory)
        fail_msg("misjudged: %s", output);
}

static void cause__is_memory_after_a_failed_allocation(void **state)
{
    static const char *const outputs[] = {
        "MemoryError",
        "  File \"a.py\", line 1\nMemoryError\ngiving up",
        "  File \"a.py\", line 1\nKeyError: 'a'\nxz: Cannot allocate memory",
        "OpenBLAS error: Memory allocation still failed after 10 retries, giving up.",
        "MemoryError: the answer of the server is too large",
        "numpy.core._exceptions._ArrayMemoryError: Unable to allocate 745. GiB for an array with shape (100000000000,)",
        "fit failed: Unable to allocate 745. GiB for an array",
        "OSError: [Errno 12] Cannot allocate memory",
        "RuntimeError: DefaultCPUAllocator: can't allocate memory: you tried to allocate 400 bytes.",
        "pyarrow.lib.ArrowMemoryError: malloc of size 64 failed",
        "pandas.errors.ParserError: Error tokenizing data. C error: out of memory",
        "Error: cannot allocate vector of size 74.5 Gb\nExecution halted",
        "Error in f() : \n  cannot allocate memory block of size 2 Gb\nExecution halted",
        "terminate called after throwing an instance of 'std::bad_alloc'\n  what():  std::bad_alloc",
        "Exception in thread \"main\" java.lang.OutOfMemoryError: Java heap space\n    at A.main(A.java:1)",
        "fatal error: runtime: out of memory\n\ngoroutine 1 [running]:\nmain.main()",
        "FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory\n 9: 0xb8 [node]\n10: 0xb9",
        "memory allocation of 1024 bytes failed",
        "ERROR: LoadError: OutOfMemoryError()\nStacktrace:\n [1] f()",
        "a.rb:1:in `*': failed to allocate memory (NoMemoryError)",
        "Out of memory!",
        "RangeError: Array buffer allocation failed",
        "forrtl: severe (41): insufficient virtual memory",
        "Out of memory in perl:util:safesysmalloc",
        "bash: xrealloc: cannot allocate 900000064 bytes",
        "gpu.sh: fork: Cannot allocate memory",
        "xz: /opt/cuda/server: Cannot allocate memory",
        "awk: run time error: out of memory",
        "dd: memory exhausted by input buffer of size 1073741824 bytes (1.0 GiB)",
        "Unable to allocate enough memory.",
        "OpenJDK 64-Bit Server VM warning: INFO: os::commit_memory(0x7, 8, 0) failed; error='Cannot allocate memory'",
        "ERROR:root:MemoryError",
        "failed: <class 'MemoryError'>",
        "{\"error\":\"MemoryError\"}",
        "RuntimeError: the fit ended with a MemoryError.",
        "InsufficientMemoryError: 12 GB are needed",
        "Out of memory while reading the MPS file",
        "Out of memory on device cpu",
        "Unable to allocate a large enough block of memory",
        "Unable to allocate space for the index",
        "unable to allocate the hash table",
        "Unable to allocate 4000000000 elements",
        "Unable to allocate 12G",
        "memory allocation of size 4096 failed",
    };

    (void)state;
    for (size_t i = 0; i < sizeof outputs / sizeof *outputs; i++)
        expect_judged(outputs[i], true);
}

static void cause__is_not_memory_for_similar_words(void **state)
{
    static const char *const outputs[] = {
        "Unable to allocate a license",
        "Unable to allocate 4 licenses",
        "srun: error: Unable to allocate resources: Memory specification can not be satisfied",
        "Unable to allocate 20 GB of disk space",
        "ImportError: libgomp.so.1: cannot allocate memory in static TLS block",
        "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 2.00 GiB",
        "RuntimeError: HIP out of memory",
        "RuntimeError: MPS backend out of memory",
        "Out of memory on device 0",
        "Unable to allocate a license for the matrix toolbox",
        "Unable to allocate disk space",
        "CUDA_ERROR_OUT_OF_MEMORY: out of memory",
        "MemoryError: std::bad_alloc: out_of_memory: CUDA error",
        "MemoryError: Out of memory allocating 8,000 bytes (allocated so far: 0 bytes).",
        "java.lang.OutOfMemoryError: Requested array size exceeds VM limit",
        "RuntimeError: the server is out of memory",
        "psycopg2.errors.OutOfMemory: out of memory",
        "KeyError: 'out of memory'",
        "cat: bad_alloc.log: No such file or directory",
        "SharedMemoryError: the name is in use",
        "MemoryErrorRate: too high",
        "ValueError: bad --chunk; lower it if you run out of memory",
        "wrong layout of memory",
        "read out of memory bounds",
        "the memory allocation of this account is unknown",
    };

    (void)state;
    for (size_t i = 0; i < sizeof outputs / sizeof *outputs; i++)
        expect_judged(outputs[i], false);
}

static void cause__is_judged_before_it_is_cut(void **state)
{
    char line[CAUSE_LINE_BYTES * 2];

    (void)state;
    snprintf(line, sizeof line, "%0*d: cannot allocate memory in static TLS block", CAUSE_LINE_BYTES - 30, 0);
    expect_judged(line, false);
    snprintf(line, sizeof line, "%0*d: Cannot allocate memory", CAUSE_LINE_BYTES, 0);
    expect_judged(line, true);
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
        cmocka_unit_test(cause__is_the_first_line_only_in_a_frame_of_mpi),
        cmocka_unit_test(cause__of_python_is_the_last_exception),
        cmocka_unit_test(cause__of_other_runtimes_precedes_their_stack),
        cmocka_unit_test(cause__has_the_last_message_after_an_error_that_may_have_been_handled),
        cmocka_unit_test(cause__keeps_the_beginning_of_two_long_messages),
        cmocka_unit_test(cause__is_otherwise_the_last_line_that_is_not_indented),
        cmocka_unit_test(cause__is_cut_between_characters),
        cmocka_unit_test(cause__is_memory_after_a_failed_allocation),
        cmocka_unit_test(cause__is_not_memory_for_similar_words),
        cmocka_unit_test(cause__is_judged_before_it_is_cut),
        cmocka_unit_test(tail__lines_read_as_on_a_terminal),
        cmocka_unit_test(progress__keeps_the_latest_raised_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
