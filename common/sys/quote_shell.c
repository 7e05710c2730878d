/* SPDX-License-Identifier: Apache-2.0 */
/* quote_shell.c - quotes a path inside a shell line.
 *
 * A recursive descent scans the text before the path, with one function per construct. The function in which the text
 * ends quotes the path; its callers add their own layer of quoting, if any, as they return.
 *
 * Source: "Shell Command Language" of POSIX.1-2017, 2.2 (quoting), 2.3 (tokens), 2.6.3 and 2.7.4. */
#include "common/sys/quote_impl.h"

#include <stdlib.h>
#include <string.h>

#define NESTING_MAX 64

struct scan {
    const char  *at;
    struct buf  *path;
    struct level level;
    int          nesting;
    bool         is_done; /* the text has ended, and the path is quoted */
    bool         has_failed;
};

/* A simple command, with its quotes removed. */
struct words {
    char     **list; /* owned, NULL-terminated */
    size_t     count;
    struct buf word; /* the word being read */
    bool       has_word;
    bool       is_quoted; /* part of that word was quoted */
    enum { ARGUMENT, REDIRECTION, DELIMITER, HERE_STRING } role;
};

/* A here-document whose text begins with the next line. */
struct document {
    char        *delimiter; /* owned; NULL: none */
    bool         is_literal, strips_tabs;
    struct words command;
};

static void scan_commands(struct scan *s, bool is_inner);
static void scan_double(struct scan *s, struct words *w);

/* ---- the end of the text ---- */

static void finish(struct scan *s, bool is_quoted)
{
    s->is_done = true;
    s->has_failed |= !is_quoted;
}

/* If the text ends here, quotes the path for the program that reads the word w (may be NULL) and returns true. */
static bool ends_in(struct scan *s, struct words *w)
{
    if (*s->at || s->is_done)
        return false;
    if (w && w->role == ARGUMENT)
        finish(s, quote_in_argument(w->list, w->count, quote_text(&w->word), s->path, quote_deeper(s->level)));
    else if (w && w->role == HERE_STRING)
        finish(s, quote_in_stdin(w->list, w->count, quote_text(&w->word), s->path, quote_deeper(s->level)));
    else
        finish(s, quote_in_argument(NULL, 0, "", s->path, quote_deeper(s->level)));
    return true;
}

/* These two functions close the quotes around characters that fish would read differently inside them. */
static void write_in_double(struct buf *path)
{
    quote_each(path, "\\\"$", "\\", "");
    quote_each(path, "`", "\"\\", "\"");
}

static void write_in_single(struct buf *path) { quote_each(path, "\\'", "'\\", "'"); }

/* A leading slash stays outside the quotes, so that a backslash before a path does no harm. */
static void write_unquoted(struct buf *path)
{
    struct buf out = {0};
    int        slashes = *quote_text(path) == '/';

    write_in_double(path);
    buf_printf(&out, "%.*s\"%s\"", slashes, "/", quote_text(path) + slashes);
    buf_free(path);
    *path = out;
}

/* ---- words ---- */

static bool consume(struct scan *s, const char *text)
{
    bool is_found = strncmp(s->at, text, strlen(text)) == 0;

    s->at += is_found ? strlen(text) : 0;
    return is_found;
}

static void append_to_word(struct words *w, const char *bytes, size_t len)
{
    if (!w)
        return;
    buf_append(&w->word, bytes, len);
    w->has_word = true;
}

/* Reads one character, and removes a backslash before one of `escapable` (NULL: before any character). */
static void scan_character(struct scan *s, struct words *w, const char *escapable)
{
    if (consume(s, "\\\n"))
        return;
    s->at += *s->at == '\\' && s->at[1] && (!escapable || strchr(escapable, s->at[1]));
    append_to_word(w, s->at++, 1);
}

/* has_escapes: $'..' */
static void scan_single(struct scan *s, struct words *w, bool has_escapes)
{
    while (*s->at && *s->at != '\'')
        if (has_escapes)
            scan_character(s, w, "\\'");
        else
            append_to_word(w, s->at++, 1);
    if (!ends_in(s, w))
        s->at++;
    else if (has_escapes)
        quote_each(s->path, "\\'", "\\", "");
    else
        write_in_single(s->path);
}

static void scan_backticks(struct scan *s, bool is_in_double)
{
    struct words line = {0};

    while (*s->at && *s->at != '`')
        scan_character(s, &line, is_in_double ? "\\`$\"" : "\\`$");
    if (!consume(s, "`")) {
        finish(s, quote_in_shell(quote_text(&line.word), s->path, quote_deeper(s->level)));
        quote_each(s->path, "\\`$", "\\", "");
    }
    buf_free(&line.word);
}

static bool scan_expansion(struct scan *s, struct words *w, bool is_in_double);

/* ${..} */
static void scan_braces(struct scan *s, bool is_in_double)
{
    while (!s->is_done && !consume(s, "}"))
        if (ends_in(s, NULL))
            write_unquoted(s->path);
        else if (consume(s, "\""))
            scan_double(s, NULL);
        else if (!is_in_double && consume(s, "'"))
            scan_single(s, NULL, false);
        else if (!scan_expansion(s, NULL, is_in_double))
            scan_character(s, NULL, NULL);
}

/* Returns false if no expansion starts here. */
static bool scan_expansion(struct scan *s, struct words *w, bool is_in_double)
{
    bool is_found = true;

    if (++s->nesting > NESTING_MAX)
        finish(s, false);
    else if (consume(s, "$("))
        scan_commands(s, true);
    else if (consume(s, "${"))
        scan_braces(s, is_in_double);
    else if (consume(s, "`"))
        scan_backticks(s, is_in_double);
    else
        is_found = false;
    s->nesting--;
    if (is_found)
        append_to_word(w, "_", 1); /* stands in for the unknown value */
    return is_found;
}

static void scan_double(struct scan *s, struct words *w)
{
    while (!s->is_done && !consume(s, "\""))
        if (ends_in(s, w))
            write_in_double(s->path);
        else if (!scan_expansion(s, w, true))
            scan_character(s, w, "\\\"$`");
}

static void scan_word_part(struct scan *s, struct words *w)
{
    if (strchr("'\"\\", *s->at) && strncmp(s->at, "\\\n", 2) != 0)
        w->has_word = w->is_quoted = true;
    if (consume(s, "\""))
        scan_double(s, w);
    else if (consume(s, "$'"))
        scan_single(s, w, true);
    else if (consume(s, "'"))
        scan_single(s, w, false);
    else if (!scan_expansion(s, w, false))
        scan_character(s, w, NULL);
}

static void words_free(struct words *w)
{
    strings_free(w->list);
    buf_free(&w->word);
    *w = (struct words){0};
}

/* ---- here-documents ---- */

static bool consume_delimiter(struct scan *s, const struct document *d)
{
    const char *line = s->at + (d->strips_tabs ? strspn(s->at, "\t") : 0);
    size_t      len = strlen(d->delimiter);
    bool        is_found = strncmp(line, d->delimiter, len) == 0 && line[len] == '\n';

    s->at = is_found ? line + len + 1 : s->at;
    return is_found;
}

static void scan_document(struct scan *s, struct document *d)
{
    struct words *w = &d->command;

    w->role = HERE_STRING;
    while (!s->is_done && !(s->at[-1] == '\n' && consume_delimiter(s, d))) {
        if (ends_in(s, w)) {
            finish(s, !strchr(quote_text(s->path), '\n')); /* a later line of the name might be the delimiter */
            quote_each(s->path, d->is_literal ? "" : "\\$`", "\\", "");
        } else if (d->is_literal) {
            append_to_word(w, s->at++, 1);
        } else if (!scan_expansion(s, w, true)) {
            scan_character(s, w, "\\$`");
        }
    }
}

/* ---- commands ---- */

/* A list of commands: the whole text, or the inside of $(..). */
struct script {
    struct words     command;
    struct document *documents;                   /* owned: the here-documents of the current line */
    size_t           document_count, bound_count; /* the first bound_count have their command set */
    bool             strips_tabs;                 /* of the here-document whose delimiter comes next */
    int              parentheses, cases;          /* how many are open */
};

static bool is_keyword(const char *word)
{
    static const char *const keywords[] = {"if", "then", "elif", "else", "while", "until", "do", "{", "!"};

    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
        if (strcmp(word, keywords[i]) == 0)
            return true;
    return false;
}

static void end_word(struct script *c)
{
    struct words *w = &c->command;
    const char   *word = quote_text(&w->word);

    if (!w->has_word)
        return;
    if (w->role == DELIMITER) {
        c->documents = xrealloc(c->documents, (c->document_count + 1) * sizeof *c->documents);
        c->documents[c->document_count++] =
            (struct document){.delimiter = xstrdup(word), .is_literal = w->is_quoted, .strips_tabs = c->strips_tabs};
    } else if (w->role == ARGUMENT && (w->count || !is_keyword(word))) {
        c->cases += w->count ? 0 : (strcmp(word, "case") == 0) - (strcmp(word, "esac") == 0);
        w->list = xrealloc(w->list, (w->count + 2) * sizeof *w->list);
        w->list[w->count++] = xstrdup(word);
        w->list[w->count] = NULL;
    }
    w->word.len = 0;
    w->has_word = w->is_quoted = false;
    w->role = ARGUMENT;
}

static void end_command(struct script *c)
{
    end_word(c);
    if (c->bound_count < c->document_count) { /* of several here-documents, the last one is stdin */
        c->documents[c->document_count - 1].command = c->command;
        c->command = (struct words){0};
        c->bound_count = c->document_count;
    }
    words_free(&c->command);
}

/* Reads the here-documents of the line just ended, unless the scan is done. */
static void end_line(struct scan *s, struct script *c)
{
    end_command(c);
    for (size_t i = 0; i < c->document_count; i++) {
        scan_document(s, &c->documents[i]);
        free(c->documents[i].delimiter);
        words_free(&c->documents[i].command);
    }
    c->document_count = c->bound_count = 0;
}

static void scan_redirection(struct scan *s, struct script *c)
{
    struct words *w = &c->command;

    if (!quote_text(&w->word)[strspn(w->word.data, "0123456789")]) { /* the 2 of 2> is not an argument */
        w->word.len = 0;
        w->has_word = false;
    }
    end_word(c);
    if (consume(s, "<<<")) {
        w->role = HERE_STRING;
    } else if (consume(s, "<<")) {
        w->role = DELIMITER;
        c->strips_tabs = consume(s, "-");
    } else {
        w->role = REDIRECTION;
        s->at += s->at[1] == '&' || s->at[1] == '|' ? 2 : 1;
    }
}

/* The << in $((1 << 2)) does not start a here-document. */
static void skip_arithmetic(struct scan *s)
{
    const char *at = s->at;

    for (int open = 0; *at && (open += (*at == '(') - (*at == ')')) > 0;)
        at++;
    s->at = *at ? at : s->at;
}

/* Returns false at the parenthesis that closes the list. */
static bool scan_operator(struct scan *s, struct script *c)
{
    end_command(c);
    if (*s->at == '(') {
        const char *open = s->at;

        c->parentheses++;
        if (s->nesting ? open[-1] == '(' : open[1] == '(')
            skip_arithmetic(s);
        s->at += s->at == open;
        return true;
    }
    if (*s->at++ != ')')
        return true;
    if (!c->parentheses)
        return c->cases > 0; /* the parenthesis ends a case pattern */
    c->parentheses--;
    return true;
}

static void scan_comment(struct scan *s)
{
    s->at += strcspn(s->at, "\n");
    if (!*s->at)
        finish(s, !strchr(quote_text(s->path), '\n'));
}

static void scan_commands(struct scan *s, bool is_inner)
{
    struct script c = {0};

    while (!s->is_done) {
        if (ends_in(s, &c.command))
            write_unquoted(s->path);
        else if (consume(s, " ") || consume(s, "\t"))
            end_word(&c);
        else if (consume(s, "\n"))
            end_line(s, &c);
        else if (*s->at == '#' && !c.command.has_word)
            scan_comment(s);
        else if (*s->at == '<' || *s->at == '>')
            scan_redirection(s, &c);
        else if (!strchr(";&|()", *s->at))
            scan_word_part(s, &c.command);
        else if (!scan_operator(s, &c) && is_inner)
            break;
    }
    end_line(s, &c);
    free(c.documents);
}

bool quote_in_shell(const char *before, struct buf *path, struct level level)
{
    struct scan s = {.at = before, .path = path, .level = level};

    if (level.depth > QUOTE_DEPTH_MAX)
        return false;
    scan_commands(&s, false);
    return !s.has_failed;
}
