/* SPDX-License-Identifier: Apache-2.0 */
/* cause.c - tries four rules in order:
 *
 *   1. the exception line of the last Python traceback
 *   2. the last error line of a runtime that prints more lines after it (the table `runtimes`)
 *   3. the first line of a final message of Open MPI, between two rows of dashes
 *   4. the last line that is not indented, because indented lines are usually stack frames or source code
 *
 * A line that ends with a colon is continued with the next one. */
#include "kinds/command/run/output/cause.h"

#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/text.h"

#define ELLIPSIS "..."
#define RUST_PREFIX "thread '"
#define RUST_PANIC "panicked at "
#define JAVA_PREFIX "Exception in thread \""
/* Lines that follow the message: node's after a thrown value, a row of dashes, and a pointer to the help. */
#define TRAILER                                                                                                        \
    "^-{5,}$|^Node\\.js v|^\\(Use `node |^([^ ]+: )?([Tt]ry|[Ss]ee|[Rr]un|[Uu]se)( .*)?"                               \
    " ['\"`]?(--help|-h)\\b|^For more information, try "

#define DASHES "^-{74}$" /* Open MPI's width; in other frames the first line is often a heading */

/* The lines that are not blank, without trailing blanks. */
struct lines {
    char **at; /* owned; the lines point into a copy of the output */
    int    count;
};

/* `error` matches the line with the cause. It counts only if some later line matches `later`. */
static const struct {
    const char *error, *later;
} runtimes[] = {
    {"^Error( in |:)", "^Execution halted$"},                                                 /* R */
    {"^" JAVA_PREFIX, "^ +at "},                                                              /* Java */
    {"^FATAL ERROR: ", "^ *[0-9]+: 0x"},                                                      /* V8 */
    {"^([[:alnum:]_.$]*(Error|Exception))( \\[[[:alnum:]_]+])?(:|$)", "^ +at |^Node\\.js v"}, /* node */
    {"^" RUST_PREFIX ".*" RUST_PANIC, "."},                                                   /* Rust */
    {"^(panic|fatal error): ", "^goroutine [0-9]+ "},                                         /* Go */
    {"^ERROR: ", "^Stacktrace:$"},                                                            /* Julia */
    {"^ +what\\(\\): |^terminate called ", NULL},                                             /* C++ */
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
        } else if (starts_with(line, "Exception ignored ")) {
            is_ignored = true;
        } else if (*line != ' ' && !starts_with(line, "Traceback ")) {
            found = is_in_frames && !is_ignored ? i : found;
            is_in_frames = is_ignored = false;
        }
    }
    return found;
}

static int find_runtime(const struct lines *lines)
{
    for (size_t i = 0; i < sizeof runtimes / sizeof *runtimes; i++) {
        int end = runtimes[i].later ? last_match(lines, lines->count, runtimes[i].later) : lines->count;
        int found = end > 0 ? last_match(lines, end, runtimes[i].error) : -1;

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

/* A synopsis at the very end is often a script's whole message. */
static bool is_trailer(char *line, bool is_followed)
{
    return last_match(&(struct lines){&line, 1}, 1, is_followed ? TRAILER "|^[Uu]sage: " : TRAILER) == 0;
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

static void read_cause(const struct lines *lines, int at, struct cause_line *out)
{
    struct buf text = {0};

    buf_printf(&text, "%s", message_of(lines->at[at]));
    if (text.len && text.data[text.len - 1] == ':' && at + 1 < lines->count)
        buf_printf(&text, " %s", message_of(lines->at[at + 1]));
    out->is_memory = is_lack_of_memory(text.data); /* before the cut, which may remove the deciding words */
    if (text.len >= CAUSE_LINE_BYTES) {
        text.len = CAUSE_LINE_BYTES - sizeof ELLIPSIS;
        text.len -= text_unfinished(text.data, text.len);
        buf_printf(&text, ELLIPSIS);
    }
    memcpy(out->text, text.data, text.len + 1);
    buf_free(&text);
}

void cause_find(const char *output, struct cause_line *out)
{
    char        *copy = xstrdup(output);
    struct lines lines = split_lines(copy);
    int          at = find_python(&lines);

    if (at < 0)
        at = find_runtime(&lines);
    if (at < 0)
        at = find_framed(&lines);
    if (at < 0)
        at = find_last(&lines);
    *out = (struct cause_line){0};
    if (at >= 0)
        read_cause(&lines, at, out);
    free((void *)lines.at);
    free(copy);
}
