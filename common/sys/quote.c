/* SPDX-License-Identifier: Apache-2.0 */
/* quote.c - finds out whether an argument is program text, and for which interpreter. */
#include "common/sys/quote_impl.h"

#include <ctype.h>
#include <string.h>

#define ARGUMENT_MAX (128 << 10) /* bytes; the limit of execve */
#define OUTERMOST ((struct level){0})

static const struct literals python = {"#", "", true, BACKTICK_OTHER};
static const struct literals javascript = {"//", "", false, BACKTICK_TEMPLATE};
static const struct literals perl = {"#", "$@", false, BACKTICK_SHELL};
static const struct literals ruby = {"#", "#", false, BACKTICK_SHELL};
static const struct literals php = {"//", "$", false, BACKTICK_SHELL};
static const struct literals simple = {"#", "", false, BACKTICK_OTHER};

/* Lists are separated by spaces. */
static const struct interpreter {
    const char            *names;         /* without a version at the end */
    const struct literals *literals;      /* NULL: a shell */
    const char            *letters;       /* short options that introduce program text; "": the first operand is text */
    const char            *long_options;  /* long options that do so */
    const char            *value_options; /* other options whose value is the next word */
} interpreters[] = {
    {"sh bash dash ash ksh mksh zsh fish", NULL, "c", "--command", "--rcfile --init-file"},
    {"trap", NULL, "", "", ""},
    {"python pypy", &python, "c", "", "-W -X"},
    {"node nodejs", &javascript, "ep", "--eval --print", "-r --require --input-type"},
    {"perl", &perl, "eE", "", "-I"},
    {"ruby", &ruby, "e", "", "-I -r"},
    {"php", &php, "r", "", "-d"},
    {"Rscript R", &simple, "e", "", ""},
    {"awk gawk mawk nawk", &simple, "", "", "-F -v"},
};

const char *quote_text(struct buf *b)
{
    *buf_reserve(b, 1) = '\0';
    return b->data;
}

void quote_each(struct buf *path, const char *characters, const char *front, const char *back)
{
    struct buf out = {0};

    for (const char *c = quote_text(path); *c; c++)
        if (strchr(characters, *c))
            buf_printf(&out, "%s%c%s", front, *c, back);
        else
            buf_append(&out, c, 1);
    buf_free(path);
    *path = out;
}

static bool is_listed(const char *list, const char *word, size_t len)
{
    for (size_t own; (own = strcspn(list, " ")); list += own + (list[own] == ' ')) {
        bool is_start = list[own - 1] == '*';

        if ((is_start ? own - 1 <= len : own == len) && !memcmp(list, word, own - is_start))
            return true;
    }
    return false;
}

bool quote_is_listed(const char *list, const char *word) { return is_listed(list, word, strlen(word)); }

static const struct interpreter *find_interpreter(const char *word)
{
    const char *slash = strrchr(word, '/'), *name = slash ? slash + 1 : word;
    size_t      len = strlen(name);

    while (len && strchr("0123456789.", name[len - 1]))
        len--;
    for (size_t i = 0; i < sizeof interpreters / sizeof *interpreters; i++)
        if (is_listed(interpreters[i].names, name, len))
            return &interpreters[i];
    return NULL;
}

static bool is_option(const char *word) { return *word == '-' || *word == '+'; }

/* A shell accepts "c" anywhere in a cluster of options. For other interpreters the letter must come last. */
static bool introduces_text(const struct interpreter *in, const char *option)
{
    if (strncmp(option, "--", 2) == 0)
        return is_listed(in->long_options, option, strlen(option));
    if (in->literals && strchr("MIWX", option[1])) /* the rest is a value: perl -Mlocale */
        return false;
    return option[1] && strpbrk(in->literals ? option + strlen(option) - 1 : option, in->letters);
}

static bool takes_value(const struct interpreter *in, const char *option)
{
    if (!in->literals && option[1] != '-' && strchr("oO", option[strlen(option) - 1])) /* -euo pipefail */
        return true;
    return is_listed(in->value_options, option, strlen(option));
}

enum next_word { NEXT_TEXT, NEXT_SCRIPT, NEXT_OTHER };

/* Returns how the interpreter will treat the word after these arguments. NEXT_SCRIPT: it has no program yet. */
static enum next_word read_options(const struct interpreter *in, char *const *words, size_t count)
{
    bool is_text = !*in->letters;

    for (size_t i = 0; i < count; i++) {
        if (!is_option(words[i]) || (!*in->letters && strncmp(words[i], "-f", 2) == 0)) /* awk -f FILE */
            return NEXT_OTHER;
        if (introduces_text(in, words[i]) && in->literals) {
            if (++i == count)
                return NEXT_TEXT;
            if (in->literals->has_prefixes || i + 1 == count) /* all but Python accept several texts */
                return NEXT_OTHER;
            continue;
        }
        is_text |= introduces_text(in, words[i]);
        if (takes_value(in, words[i]) && ++i == count)
            return NEXT_OTHER;
    }
    return is_text ? NEXT_TEXT : NEXT_SCRIPT;
}

bool quote_is_shell_line(const char *const *words, size_t at)
{
    for (size_t i = 0; i < at; i++) {
        const struct interpreter *in = find_interpreter(words[i]);

        if (in && !in->literals && read_options(in, (char *const *)words + i + 1, at - i - 1) == NEXT_TEXT)
            return !is_option(words[at]);
    }
    return false;
}

static bool quote_for(const struct interpreter *in, const char *before, struct buf *path, struct level level)
{
    return in->literals ? quote_in_code(in->literals, before, path, level) : quote_in_shell(before, path, level);
}

/* eval joins its arguments into one line. */
static bool quote_in_eval(char *const *words, size_t count, const char *before, struct buf *path, struct level level)
{
    struct buf line = {0};
    bool       is_quoted;

    for (size_t i = 0; i < count; i++)
        buf_printf(&line, "%s ", words[i]);
    buf_text(&line, before);
    is_quoted = quote_in_shell(quote_text(&line), path, level);
    buf_free(&line);
    return is_quoted;
}

/* An interpreter may follow any wrapper: env, timeout, xargs, a script. In that position the argument must have text
 * before the path, or `grep sh -c {in}` would be mistaken for a shell. */
bool quote_in_argument(char *const *words, size_t count, const char *before, struct buf *path, struct level level)
{
    if (level.visit)
        level.visit(level.ctx, &(struct quote_place){words, count, before, false, level.depth});
    if (level.depth && count && strcmp(words[0], "eval") == 0)
        return quote_in_eval(words + 1, count - 1, before, path, level);
    for (size_t i = 0; i < count && (!i || *before); i++) {
        const struct interpreter *in = find_interpreter(words[i]);
        bool                      is_attached = *before == '-'; /* --eval=TEXT, -cTEXT */

        if (!in || (in->literals && !*before))
            continue;
        if (is_listed(in->names, "awk", 3) && strcmp(words[count - 1], "-v") == 0) {
            quote_each(path, "\\", "\\", ""); /* awk expands backslash escapes in such a value */
            return true;
        }
        if (!is_attached && read_options(in, words + i + 1, count - i - 1) == NEXT_TEXT)
            return quote_for(in, before, path, level);
        if (is_attached && in->literals && read_options(in, words + i + 1, count - i - 1) == NEXT_SCRIPT &&
            (is_listed(in->long_options, before, strcspn(before, "=")) ||
             (before[1] && strchr(in->letters, before[1]))))
            return quote_for(in, before, path, level);
    }
    return true;
}

bool quote_in_stdin(char *const *words, size_t count, const char *before, struct buf *path, struct level level)
{
    if (level.visit)
        level.visit(level.ctx, &(struct quote_place){words, count, before, true, level.depth});
    for (size_t i = 0; i < count && *before; i++) {
        const struct interpreter *in = find_interpreter(words[i]);
        size_t                    end = i + 1;

        while (end < count && strcmp(words[end], "-") != 0 && strcmp(words[end], "-s") != 0)
            end++;
        if (in && read_options(in, words + i + 1, end - i - 1) == NEXT_SCRIPT)
            return quote_for(in, before, path, level);
    }
    return true;
}

/* marks: the characters that are plain besides letters and digits. */
static bool is_plain(const char *path, const char *marks)
{
    while (isalnum((unsigned char)*path) || (unsigned char)*path > 127 || (*path && strchr(marks, *path)))
        path++;
    return !*path;
}

bool quote_path(char *const *words, size_t count, struct buf *arg, const char *path)
{
    struct buf quoted = {0};
    bool       is_quoted;

    buf_text(&quoted, path);
    is_quoted = is_plain(path, "/._-") ||
                (arg->len < ARGUMENT_MAX && quote_in_argument(words, count, quote_text(arg), &quoted, OUTERMOST));
    buf_text(arg, is_quoted ? quote_text(&quoted) : path);
    buf_free(&quoted);
    return is_quoted;
}

/* ---- values ---- */

enum position { IN_DATA, IN_STRING, IN_CODE }; /* IN_STRING: also a word of a shell line */

/* Finds out what follows `before` from how a text with every kind of quote would be written there. */
static enum position position_after(char *const *words, size_t count, const char *before)
{
    static const char probe[] = "/'\"\\$ ";
    struct buf        quoted = {0};
    enum position     position = IN_CODE;

    buf_text(&quoted, probe);
    if (quote_in_argument(words, count, before, &quoted, OUTERMOST))
        position = strcmp(quote_text(&quoted), probe) ? IN_STRING : IN_DATA;
    buf_free(&quoted);
    return position;
}

/* Returns true if text ends in a backslash or a $variable, which would take in the start of a value. */
static bool ends_open(const char *text)
{
    size_t len = strlen(text), name = len, escapes = len;

    while (name && (isalnum((unsigned char)text[name - 1]) || text[name - 1] == '_'))
        name--;
    while (escapes && text[escapes - 1] == '\\')
        escapes--;
    return (len - escapes) % 2 || (name && text[name - 1] == '$' && !isdigit((unsigned char)text[name]));
}

/* A shell evaluates even quoted text between (( and )). */
static bool is_in_arithmetic(const char *text)
{
    const char *open = strstr(text, "$((");

    while (open && strstr(open, "))"))
        open = strstr(strstr(open, "))"), "$((");
    return open;
}

/* Plain values stay bare, so that they work in {1..N} and $((N)). But a shell would misread `done` and `2>file`. */
static bool may_stay_bare(const char *value, const char *rest)
{
    static const char keywords[] =
        "case coproc do done elif else esac fi for function if in select then time until while";

    return !is_listed(keywords, value, strlen(value)) && *rest != '<' && *rest != '>';
}

bool quote_value(char *const *words, size_t count, struct buf *arg, const char *value, const char *rest)
{
    const char   *before = arg->len ? quote_text(arg) : " "; /* quote_in_argument needs text before the value */
    enum position position = arg->len || *rest ? position_after(words, count, before) : IN_DATA;
    bool          is_word = *value && is_plain(value, "/._+-"), is_quoted = position == IN_DATA || !ends_open(before);
    struct buf    quoted = {0};

    buf_text(&quoted, value);
    if (position == IN_CODE || (position == IN_STRING && is_in_arithmetic(before)))
        is_quoted = is_quoted && is_word;
    else if (is_quoted && (arg->len || *rest) && !(is_word && may_stay_bare(value, rest)))
        is_quoted = quote_in_argument(words, count, before, &quoted, OUTERMOST);
    buf_text(arg, is_quoted ? quote_text(&quoted) : value);
    buf_free(&quoted);
    return is_quoted;
}

void quote_trace(char *const *words, size_t count, const char *before, quote_visit_fn *visit, void *ctx)
{
    struct buf nothing = {0};

    (void)quote_in_argument(words, count, before, &nothing, (struct level){0, visit, ctx});
    buf_free(&nothing);
}

/* ---- command lines ---- */

void quote_words(struct buf *out, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct buf word = {0};
        bool       is_bare = *words[i] && is_plain(words[i], i ? "/._+-=:@%{}" : "/._+-") && !strstr(words[i], "..");

        buf_text(&word, words[i]);
        quote_each(&word, "'", "'\\", "'");
        buf_printf(out, is_bare ? "%s%s" : "%s'%s'", i ? " " : "", quote_text(&word));
        buf_free(&word);
    }
}
