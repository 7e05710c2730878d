/* SPDX-License-Identifier: Apache-2.0 */
/* cause.c - tries four rules in order:
 *
 *   1. the exception line of the last Python traceback
 *   2. the last error line of a runtime that prints more lines after it (the table `runtimes`)
 *   3. the first line of a final message of Open MPI, between two rows of dashes
 *   4. the last line that is not indented, because indented lines are usually stack frames or source code
 *
 * A line that ends with a colon is continued with the next one.
 *
 * An error of rule 1 or 2 looks the same whether the program handled it or not, and a later message looks like the last
 * line of a long exception. So if a message follows, the cause has both. */
#include "kinds/command/run/output/cause.h"

#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/text.h"

#define ELLIPSIS "..."
#define LATER "; last message: "
#define LATER_BYTES_MIN 90 /* of the cause, for a long message after a long error */
#define RUST_PREFIX "thread '"
#define RUST_PANIC "panicked at "
#define JAVA_PREFIX "Exception in thread \""
/* Lines that follow the message: node's after a thrown value, a row of dashes, and a pointer to the help. */
#define TRAILER                                                                                                        \
    "^-{5,}$|^Node\\.js v|^\\(Use `node |^([^ ]+: )?([Tt]ry|[Ss]ee|[Rr]un|[Uu]se)( .*)?"                               \
    " ['\"`]?(--help|-h)\\b|^For more information, try "

#define DASHES "^-{74}$" /* Open MPI's width; in other frames the first line is often a heading */

/* What follows an error and adds nothing: the rest of its report, harmless logs, and what ran the program. */
#define AFTERMATH                                                                                                      \
    "^[]}]$|^Caused by: |^note: |^stack backtrace:|^in expression starting |Warning: |^exit status [0-9]|"             \
    "^g?make(\\[[0-9]+])?: |^srun: |^millrace: |(^|[[ ])(INFO|DEBUG)[]: ]"
#define IGNORED "Exception ignored "

/* The lines that are not blank, without trailing blanks. */
struct lines {
    char **at; /* owned; the lines point into a copy of the output */
    int    count;
};

/* `error` matches the line with the cause. It counts only if some later line matches `later`. The last such line ends
 * the report. Without has_end it does not, or the shell adds a line for the signal. */
static const struct {
    const char *error, *later;
    bool        has_end;
} runtimes[] = {
    {"^Error( in |:)", "^Execution halted$", true},                                                 /* R */
    {"^" JAVA_PREFIX, "^ +at ", true},                                                              /* Java */
    {"^FATAL ERROR: ", "^ *[0-9]+: 0x", false},                                                     /* V8 */
    {"^([[:alnum:]_.$]*(Error|Exception))( \\[[[:alnum:]_]+])?(:|$)", "^ +at |^Node\\.js v", true}, /* node, Java */
    {"^" RUST_PREFIX ".*" RUST_PANIC, "^note: .*RUST_BACKTRACE", true},                             /* Rust */
    {"^" RUST_PREFIX ".*" RUST_PANIC, ".", false},
    {"^(panic|fatal error): ", "^goroutine [0-9]+ |^ +[^ ]+\\.(go|s):[0-9]", true}, /* Go */
    {"^ERROR: ", "^Stacktrace:$", true},                                            /* Julia */
    {"^ +what\\(\\): |^terminate called ", NULL, false},                            /* C++ */
};

#define NOT_ALLOCATED "(unable to|cannot|can't|could not|couldn't|failed to) allocate "
#define WORD_END "([^-_[:alnum:]]|$)"

/* Whether a cause is a lack of the job's own memory. The first row that matches decides; case is ignored. */
static const struct {
    const char *pattern;
    bool        is_memory;
} memory_signs[] = {
    {"Server VM .*Cannot allocate memory|out of memory.* on device:? cpu", true}, /* neither a server nor a GPU */
    /* The memory of a GPU. A file name such as gpu.sh or /opt/cuda/ does not match. */
    {"(^|[ ([])(CUDA|cuDNN|cuBLAS|GPU|HIP|MPS backend|XPU|OpenCL|Vulkan|VRAM)([] :,)]|\\.?$)", false},
    {"CUDA_?(Runtime)?ERROR|(cuda|hip)Malloc|GPUassert|\\.cuda\\.|device memory|on (the )?device", false},
    {"bytes \\(allocated so far", false}, /* CuPy */
    {"^MemoryError(:|$)", true},
    /* Another machine's memory, or a limit that more memory does not raise. */
    {"(^| )(server|remote|HTTP)[ :]|HTTPError|^psycopg", false},
    {"static TLS|exceeds VM limit| (on|of) disk| disk (space|quota)", false},
    /* The words are only quoted, or part of another statement. */
    {"^(Key|Name|Attribute|Syntax|Assertion)Error|No such file|not found$|not (an )?out of memory", false},
    {"out of memory (bounds|range)|(if|when) (you|it) runs? out of memory", false},
    /* Python, Java, Julia, Ruby */
    {"(\\b|OutOf[a-z]*|No|NotEnough|Insufficient|Array|Arrow)MemoryError\\b", true},
    {NOT_ALLOCATED "([^ :;,]+ ){0,3}(mem|vector|array|matrix|buffer|heap|stack|workspace|hash table)s?" WORD_END, true},
    {NOT_ALLOCATED "([^ :;,]+ ){0,6}memory" WORD_END, true},
    {NOT_ALLOCATED "((enough )?(space|storage) for|[0-9.,]+([KMGT]| elements| words| doubles| floats))" WORD_END, true},
    {NOT_ALLOCATED "[^:;]*[0-9]\\.? ?(bytes|[KMGTPE]i?B)\\b", true},                /* NumPy, bash */
    {"bad_alloc\\b|memory allocation of ([0-9]|.* failed)|memory exhausted", true}, /* C++, Rust, GNU tools */
    {"^OpenBLAS.*(allocation still|malloc) failed", true},
    {"Array buffer allocation failed|insufficient virtual memory", true}, /* node, Intel Fortran */
    {"\\bout of memory" WORD_END, true},                                  /* Go, Perl, node, awk */
};

static const char *unindented(const char *line) { return line + strspn(line, " "); }

static struct lines split_lines(char *text)
{
    struct lines lines = {xcalloc(strlen(text) / 2 + 1, sizeof *lines.at), 0};

    for (char *line; (line = strsep(&text, "\n"));) {
        size_t len = strlen(line);

        while (len && line[len - 1] == ' ')
            line[--len] = '\0';
        if (len)
            lines.at[lines.count++] = line;
    }
    return lines;
}

/* Returns the index of the last line before `end` that matches, or -1. */
static int last_match(const struct lines *lines, int end, const char *pattern)
{
    regex_t compiled;
    int     i = end - 1;

    if (regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB))
        return -1;
    while (i >= 0 && regexec(&compiled, lines->at[i], 0, NULL, 0) != 0)
        i--;
    regfree(&compiled);
    return i;
}

/* Removes the margin "  | " that Python puts before the lines of an exception group. */
static const char *without_margin(const char *line)
{
    return *line == ' ' && starts_with(unindented(line), "| ") ? unindented(line) + 2 : line;
}

/* The exception is the first line after the frames that is not indented. A SyntaxError has a frame and no heading.
 * Python prints "Exception ignored" for errors of destructors, often while it exits after the real error. */
static int find_python(const struct lines *lines)
{
    bool is_in_frames = false, is_ignored = false;
    int  found = -1;

    for (int i = 0; i < lines->count; i++) {
        const char *line = without_margin(lines->at[i]);

        if (starts_with(line, "  File \"") && strstr(line, "\", line ")) {
            is_in_frames = true;
        } else if (starts_with(line, IGNORED)) {
            is_ignored = true;
        } else if (*line != ' ' && !starts_with(line, "Traceback ")) {
            found = is_in_frames && !is_ignored ? i : found;
            is_in_frames = is_ignored = false;
        }
    }
    return found;
}

/* *last: the last line of its report. */
static int find_runtime(const struct lines *lines, int *last)
{
    for (size_t i = 0; i < sizeof runtimes / sizeof *runtimes; i++) {
        int end = runtimes[i].later ? last_match(lines, lines->count, runtimes[i].later) : lines->count;
        int found = end > 0 ? last_match(lines, end, runtimes[i].error) : -1;

        *last = runtimes[i].has_end ? end : lines->count - 1;
        if (found >= 0)
            return found;
    }
    return -1;
}

static int find_framed(const struct lines *lines)
{
    int bottom = last_match(lines, lines->count, DASHES);
    int top = bottom == lines->count - 1 ? last_match(lines, bottom, DASHES) : -1;

    return top < 0 ? -1 : top + 1;
}

static bool matches(char *line, const char *pattern) { return last_match(&(struct lines){&line, 1}, 1, pattern) == 0; }

/* A synopsis at the very end is often a script's whole message. */
static bool is_trailer(char *line, bool is_followed)
{
    return matches(line, is_followed ? TRAILER "|^[Uu]sage: " : TRAILER);
}

static int find_last(const struct lines *lines)
{
    int  found = lines->count - 1;
    bool is_followed = false;

    for (int i = found; i >= 0; i--) {
        if (*lines->at[i] == ' ')
            continue;
        found = i;
        if (!is_trailer(lines->at[i], is_followed))
            break;
        is_followed = true;
    }
    return found;
}

/* Returns the last message after the line `last`, or -1. Python and mpirun add their own after the program's. */
static int find_later(const struct lines *lines, int last)
{
    struct lines rest = {lines->at + last + 1, lines->count - last - 1};
    int          at;

    while ((at = last_match(&rest, rest.count, DASHES "|^" IGNORED)) >= 0)
        rest.count = at;
    at = find_runtime(&rest, &(int){0});
    while (at < 0 && rest.count) {
        at = find_last(&rest);
        if (*rest.at[at] == ' ' || matches(rest.at[at], TRAILER "|" AFTERMATH)) {
            rest.count = at;
            at = -1;
        }
    }
    return at < 0 ? -1 : last + 1 + at;
}

/* Leaves out the thread that Java and Rust name, because it differs between runs that failed alike. */
static const char *message_of(const char *line)
{
    if (starts_with(line, JAVA_PREFIX) && strstr(line, "\" "))
        return strstr(line, "\" ") + 2;
    if (starts_with(line, RUST_PREFIX) && strstr(line, RUST_PANIC))
        return strstr(line, RUST_PANIC);
    return unindented(without_margin(line));
}

static bool is_lack_of_memory(const char *line)
{
    for (size_t i = 0; i < sizeof memory_signs / sizeof *memory_signs; i++) {
        regex_t compiled;
        bool    is_match;

        if (regcomp(&compiled, memory_signs[i].pattern, REG_EXTENDED | REG_NOSUB | REG_ICASE))
            return false;
        is_match = regexec(&compiled, line, 0, NULL, 0) == 0;
        regfree(&compiled);
        if (is_match)
            return memory_signs[i].is_memory;
    }
    return false;
}

static bool is_continued(const struct lines *lines, int at)
{
    return lines->at[at][strlen(lines->at[at]) - 1] == ':' && at + 1 < lines->count;
}

/* The result is owned. */
static char *read_message(const struct lines *lines, int at)
{
    const char *first = message_of(lines->at[at]);

    return is_continued(lines, at) ? xprintf("%s %s", first, message_of(lines->at[at + 1])) : xstrdup(first);
}

/* Appends the message, so that the text has at most `bytes` with its NUL. */
static void add_message(struct cause_line *out, const char *prefix, const char *message, size_t bytes)
{
    size_t at = strlen(out->text), len = strlen(message);
    bool   is_cut = at + strlen(prefix) + len >= bytes;

    out->is_memory |= is_lack_of_memory(message); /* before the cut, which may remove the deciding words */
    if (is_cut) {
        len = bytes - at - strlen(prefix) - sizeof ELLIPSIS;
        len -= text_unfinished(message, len);
    }
    snprintf(out->text + at, sizeof out->text - at, "%s%.*s%s", prefix, (int)len, message, is_cut ? ELLIPSIS : "");
}

static void read_cause(const struct lines *lines, int at, int later, struct cause_line *out)
{
    char  *first = read_message(lines, at), *second = later < 0 ? NULL : read_message(lines, later);
    size_t kept = second ? MIN(strlen(LATER) + strlen(second), LATER_BYTES_MIN) : 0;

    add_message(out, "", first, CAUSE_LINE_BYTES - kept);
    if (second)
        add_message(out, LATER, second, CAUSE_LINE_BYTES);
    free(first);
    free(second);
}

void cause_find(const char *output, struct cause_line *out)
{
    char        *copy = xstrdup(output);
    struct lines lines = split_lines(copy);
    int          at = find_python(&lines), last = at, later = -1;

    if (at < 0)
        at = find_runtime(&lines, &last);
    if (at >= 0)
        later = find_later(&lines, MAX(last, at + is_continued(&lines, at)));
    if (at < 0)
        at = find_framed(&lines);
    if (at < 0)
        at = find_last(&lines);
    *out = (struct cause_line){0};
    if (at >= 0)
        read_cause(&lines, at, later, out);
    free((void *)lines.at);
    free(copy);
}
