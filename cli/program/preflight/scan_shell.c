/* SPDX-License-Identifier: Apache-2.0 */
/* scan_shell.c - splits shell text into commands and words, and notes the variables that it expands.
 *
 * It accepts any text, and always advances. */
#include "cli/program/preflight/scan.h"

#include <stdlib.h>

#include "common/str.h"

#define WORDS_MAX 256          /* of a command; later ones are only expanded */
#define EXPANDED_MAX (4 << 20) /* bytes */
#define BLANKS " \t"
#define WORD_ENDS BLANKS "\n;&|()<>"

struct shell {
    struct scan scan;
    const char *at;
    char       *words[WORDS_MAX + 1]; /* owned: of the current command */
    size_t      count;
    char       *input;        /* owned: the file after its < */
    char       *document_end; /* owned: the delimiter of a here-document that starts in the next line */
    bool        is_document_quoted;
    scan_fn    *document_language;
    bool        expects_pattern; /* of `case` */
};

/* NOLINTBEGIN(misc-no-recursion): SCAN_DEPTH_MAX bounds it */

static const char *read_commands(struct scan s, const char *text);
static void        read_expanded(struct shell *sh, const char *ends, struct buf *word);

static bool skip(struct shell *sh, const char *text)
{
    bool is_there = starts_with(sh->at, text);

    sh->at += is_there ? strlen(text) : 0;
    return is_there;
}

/* Returns (owned) the text before the character `end`, and moves past that. */
static char *take_until(struct shell *sh, const char *end)
{
    char *text = xmemdup(sh->at, strcspn(sh->at, end));

    sh->at += strlen(text);
    skip(sh, end);
    return text;
}

/* ---- words ---- */

/* After "((". Variables need no $ here. */
static void read_arithmetic(struct shell *sh)
{
    for (int open = 2; open && *sh->at;) {
        size_t      len = names_length(sh->at);
        const char *after = sh->at + len + strspn(sh->at + len, BLANKS);

        if (len && *after == '=' && after[1] != '=')
            scan_assign(sh->scan, sh->at, len, MENTIONS_UNKNOWN);
        else if (len)
            scan_read(sh->scan, sh->at, len, starts_with(after, ":-"));
        open += (*sh->at == '(') - (*sh->at == ')');
        sh->at += len ? len : 1;
    }
}

/* PYTHONPATH=src:$PYTHONPATH is written to work without the variable too. */
static bool extends_search_path(const struct buf *word, const char *name, size_t len)
{
    return len >= strlen("PATH") && word->len > len && !memcmp(word->data, name, len) &&
           !memcmp(word->data + len - strlen("PATH"), "PATH=", strlen("PATH="));
}

/* As in [ -n "$NAME" ]. */
static bool is_tested(const struct shell *sh)
{
    return sh->count > 1 && names_match("-n -z", sh->words[sh->count - 1]) &&
           names_match("[ [[ test ! -a -o", sh->words[sh->count - 2]);
}

/* A small script can repeat a long variable very often. Beyond the limit, values count as unknown. */
static void put_value(struct shell *sh, const char *value, struct buf *word)
{
    sh->scan.found->expanded_bytes += strlen(value);
    buf_text(word, sh->scan.found->expanded_bytes > EXPANDED_MAX ? MENTIONS_UNKNOWN : value);
}

/* Notes NAME in NAME=$1, ${NAME:-$1} and ${1:-$NAME}. The expanded name ends at sh->at. */
static void note_argument(struct shell *sh, const char *name, const struct buf *word)
{
    size_t      len = (size_t)(sh->at - name);
    const char *other = starts_with(sh->at, ":-$") ? sh->at + strlen(":-$") : "";
    json_t    **takers = &sh->scan.found->from_argument;

    if (*other == '1')
        names_add_span(takers, name, len);
    else if (span_is(name, len, "1") && *other)
        names_add_span(takers, other, names_length(other));
    else if (span_is(name, len, "1") && *sh->at != ':' && word->len && word->data[word->len - 1] == '=')
        names_add_span(takers, word->data, word->len - 1);
}

/* After "$" or "${". */
static void read_variable(struct shell *sh, bool has_braces, struct buf *word)
{
    const char *name = sh->at + (has_braces ? strspn(sh->at, "#!") : 0), *value = MENTIONS_UNKNOWN;
    size_t      len = names_length(name);
    bool        has_default, uses_default;
    struct buf  rest = {0};

    sh->at = name + (len ? len : strspn(name, "0123456789$#?@*!"));
    has_default = has_braces && names_match(":-* :=* :+* -* =* +*", sh->at);
    note_argument(sh, name, word);
    if (extends_search_path(word, name, len))
        names_add_span(&sh->scan.found->optional, name, len);
    else
        value = scan_read(sh->scan, name, len, has_default || is_tested(sh));
    uses_default = has_default && len && !strcmp(value, MENTIONS_UNKNOWN);
    put_value(sh, has_braces && *sh->at != '}' ? MENTIONS_UNKNOWN : value, word);
    if (!has_braces || sh->scan.depth > SCAN_DEPTH_MAX)
        return;
    sh->at += strspn(sh->at, ":-=+");
    sh->scan.depth++;
    read_expanded(sh, "}", &rest);
    sh->scan.depth--;
    *buf_reserve(&rest, 1) = '\0';
    if (uses_default)
        scan_paths(sh->scan, rest.data, false);
    buf_free(&rest);
}

/* Returns false if no expansion starts here. */
static bool read_expansion(struct shell *sh, struct buf *word)
{
    if (skip(sh, "$((")) {
        read_arithmetic(sh);
    } else if (skip(sh, "$(")) {
        sh->at = read_commands(sh->scan, sh->at);
    } else if (skip(sh, "`")) {
        char *text = take_until(sh, "`");

        read_commands(sh->scan, text);
        free(text);
    } else if (skip(sh, "$")) {
        read_variable(sh, skip(sh, "{"), word);
        return true;
    } else {
        return false;
    }
    buf_text(word, MENTIONS_UNKNOWN);
    return true;
}

static void read_part(struct shell *sh, struct buf *word)
{
    if (skip(sh, "\\\n") || read_expansion(sh, word))
        return;
    sh->at += *sh->at == '\\' && sh->at[1];
    buf_append(word, sh->at++, 1);
}

/* As between double quotes. ends: the closing character, or "". */
static void read_expanded(struct shell *sh, const char *ends, struct buf *word)
{
    while (*sh->at && *sh->at != *ends)
        read_part(sh, word);
    skip(sh, ends);
}

/* Owned. */
static char *read_word(struct shell *sh)
{
    struct buf word = {0};

    sh->at += strspn(sh->at, BLANKS);
    while (!strchr(WORD_ENDS, *sh->at))
        if (skip(sh, "'")) {
            char *text = take_until(sh, "'");

            buf_text(&word, text);
            free(text);
        } else if (skip(sh, "\"")) {
            read_expanded(sh, "\"", &word);
        } else {
            read_part(sh, &word);
        }
    return buf_detach(&word);
}

/* ---- redirections ---- */

static void read_redirection(struct shell *sh)
{
    const char *sign = sh->at;
    size_t      len = strspn(sign, "<>&|");
    bool        is_document = span_is(sign, len, "<<");
    char       *word, **kept = is_document ? &sh->document_end : &sh->input;

    sh->at += len + (is_document && sign[len] == '-');
    word = read_word(sh);
    if (is_document)
        sh->is_document_quoted = sign + strcspn(sign, "'\"\\") < sh->at;
    if (!starts_with(sign, "<<")) {
        scan_paths(sh->scan, word, *sign == '>');
        scan_file_use(sh->scan, word, *sign == '>' ? USE_WRITES : USE_READS);
    }
    if (is_document || span_is(sign, len, "<")) {
        free(*kept);
        *kept = word;
    } else {
        free(word);
    }
}

static void read_document(struct shell *sh)
{
    struct buf text = {0};

    for (bool is_end = false; !is_end && *sh->at;) {
        char *line = take_until(sh, "\n");

        is_end = !strcmp(line + strspn(line, "\t"), sh->document_end);
        if (!is_end && sh->is_document_quoted)
            buf_text(&text, line);
        else if (!is_end)
            read_expanded(&(struct shell){.scan = sh->scan, .at = line}, "", &text);
        buf_printf(&text, "\n");
        free(line);
    }
    if (sh->document_language && text.len)
        sh->document_language(sh->scan, text.data);
    buf_free(&text);
    free(sh->document_end);
    sh->document_end = NULL;
    sh->document_language = NULL;
}

/* ---- commands ---- */

static void drop_words(struct shell *sh)
{
    for (; sh->count; sh->words[sh->count] = NULL)
        free(sh->words[--sh->count]);
    free(sh->input);
    sh->input = NULL;
}

static void end_command(struct shell *sh)
{
    scan_fn *language = sh->expects_pattern ? NULL : scan_command(sh->scan, (const char *const *)sh->words);

    if (language && sh->input)
        scan_file(sh->scan, sh->input, language);
    if (language && sh->document_end)
        sh->document_language = language;
    drop_words(sh);
}

/* After "NAME=(". */
static void read_array(struct shell *sh)
{
    while (sh->at += strspn(sh->at, BLANKS "\n"), !strchr(WORD_ENDS, *sh->at)) {
        bool  is_comment = *sh->at == '#';
        char *word = is_comment ? take_until(sh, "\n") : read_word(sh);

        if (!is_comment) {
            scan_paths(sh->scan, word, false);
            scan_file_use(sh->scan, word, USE_NAMES);
        }
        free(word);
    }
    skip(sh, ")");
}

static void add_word(struct shell *sh)
{
    char *word = read_word(sh);

    if (sh->count == WORDS_MAX)
        free(sh->words[--sh->count]);
    sh->words[sh->count++] = word;
    if (skip(sh, "()") || skip(sh, " ()") || (sh->count == 2 && !strcmp(*sh->words, "function"))) {
        names_add(&sh->scan.found->functions, word);
        drop_words(sh);
    } else if (sh->at[-1] == '=' && skip(sh, "(")) {
        read_array(sh);
    } else if (sh->count >= 3 && !strcmp(word, "in") && !strcmp(sh->words[sh->count - 3], "case")) {
        sh->expects_pattern = true;
    } else if (!strcmp(word, "esac")) {
        sh->expects_pattern = false;
    }
}

/* Returns false after the parenthesis that ends these commands. */
static bool read_operator(struct shell *sh)
{
    char sign = *sh->at++;

    end_command(sh);
    if (sign == ')' && !sh->expects_pattern)
        return false;
    if (sign == ')' || (sign == ';' && skip(sh, ";")))
        sh->expects_pattern = sign == ';';
    else if (sign == '(' && !sh->expects_pattern)
        sh->at = read_commands(sh->scan, sh->at);
    else if (sign == '\n' && sh->document_end)
        read_document(sh);
    return true;
}

/* Returns the end of the text, or what follows its first unmatched ")". */
static const char *read_commands(struct scan s, const char *text)
{
    struct shell sh = {.scan = s, .at = text};

    if (++sh.scan.depth > SCAN_DEPTH_MAX)
        return text + strlen(text);
    while (*sh.at)
        if (skip(&sh, " ") || skip(&sh, "\t") || skip(&sh, "\\\n"))
            continue;
        else if (*sh.at == '#')
            sh.at += strcspn(sh.at, "\n");
        else if (skip(&sh, "(("))
            read_arithmetic(&sh);
        else if (skip(&sh, "<(") || skip(&sh, ">("))
            sh.at = read_commands(sh.scan, sh.at);
        else if (strchr("<>", *sh.at))
            read_redirection(&sh);
        else if (!strchr(WORD_ENDS, *sh.at))
            add_word(&sh);
        else if (!read_operator(&sh))
            break;
    end_command(&sh);
    free(sh.document_end);
    return sh.at;
}

/* NOLINTEND(misc-no-recursion) */

void scan_shell(struct scan s, const char *text)
{
    while (*text)
        text = read_commands(s, text);
}
