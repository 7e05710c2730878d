/* SPDX-License-Identifier: Apache-2.0 */
/* cause.c - tries three rules in order:
 *
 *   1. the exception line of the last Python traceback
 *   2. the last error line of a runtime that prints more lines after it (the table `runtimes`)
 *   3. the last line that is not indented, because indented lines are usually stack frames or source code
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
/* Lines that follow the message: node's after a thrown value, and a pointer to the help. */
#define TRAILER                                                                                                        \
    "^Node\\.js v|^\\(Use `node |^([^ ]+: )?([Tt]ry|[Ss]ee|[Rr]un|[Uu]se)( .*)?"                                       \
    " ['\"`]?(--help|-h)\\b|^For more information, try "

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
    {"^([[:alnum:]_.$]*(Error|Exception))( \\[[[:alnum:]_]+])?(:|$)", "^ +at |^Node\\.js v"}, /* node */
    {"^" RUST_PREFIX ".*" RUST_PANIC, "."},                                                   /* Rust */
    {"^(panic|fatal error): ", "^goroutine [0-9]+ "},                                         /* Go */
    {"^ERROR: ", "^Stacktrace:$"},                                                            /* Julia */
    {"^ +what\\(\\): |^terminate called ", NULL},                                             /* C++ */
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

static void print_cause(const struct lines *lines, int at, char out[CAUSE_LINE_BYTES])
{
    struct buf text = {0};

    buf_printf(&text, "%s", message_of(lines->at[at]));
    if (text.len && text.data[text.len - 1] == ':' && at + 1 < lines->count)
        buf_printf(&text, " %s", message_of(lines->at[at + 1]));
    if (text.len >= CAUSE_LINE_BYTES) {
        text.len = CAUSE_LINE_BYTES - sizeof ELLIPSIS;
        text.len -= text_unfinished(text.data, text.len);
        buf_printf(&text, ELLIPSIS);
    }
    memcpy(out, text.data, text.len + 1);
    buf_free(&text);
}

void cause_find(const char *output, char out[CAUSE_LINE_BYTES])
{
    char        *copy = xstrdup(output);
    struct lines lines = split_lines(copy);
    int          at = find_python(&lines);

    if (at < 0)
        at = find_runtime(&lines);
    if (at < 0)
        at = find_last(&lines);
    *out = '\0';
    if (at >= 0)
        print_cause(&lines, at, out);
    free((void *)lines.at);
    free(copy);
}

bool cause_is_memory(const char *line)
{
    static const char *const signs[] = {
        "MemoryError",           "Unable to allocate", "Cannot allocate memory", "cannot allocate vector",
        "can't allocate memory", "bad_alloc",          "memory allocation of ",  "memory exhausted",
        "out of memory"};

    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
        if (strcasestr(line, signs[i]))
            return true;
    return false;
}
