/* SPDX-License-Identifier: Apache-2.0 */
/* lacks.c - prints the causes, and the user's command line with the additions. */
#include "cli/program/lacks.h"

#include <stdlib.h>

#include "common/str.h"
#include "common/sys/quote.h"
#include "common/text.h"

#define LINE_MAX_BYTES 2000 /* a longer line is not repeated */
#define SECRET_MIN 8        /* bytes; as in a job's errors, a shorter value is no secret */
#define NOT_IN_PLACE " with packages env collect "

void lacks_add(struct lacks *l, int mended, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    buf_vprintf(&l->causes, fmt, args);
    va_end(args);
    buf_append(&l->causes, "", 1);
    l->failing |= ~mended & MENDED_BY_EITHER;
}

/* Appends a blank and the word. quote_words would quote a first word more strictly. */
static void put_word(struct buf *out, const char *word)
{
    struct buf both = {};

    quote_words(&both, (const char *const[]){"x", word}, 2);
    buf_text(out, both.data + 1);
    buf_free(&both);
}

void lacks_add_option(struct lacks *l, const char *name, const char *value)
{
    struct buf  option = {};
    const char *known;

    buf_printf(&option, " --%s", name);
    put_word(&option, value);
    known = l->options.len ? strstr(l->options.data, option.data) : NULL;
    if (!known || !strchr(" ", known[option.len]))
        buf_text(&l->options, option.data);
    buf_free(&option);
}

/* A shell refuses <VALUE>, so the line cannot run before the user has filled it in. pair: NAME=VALUE or NAME. */
static void put_variable(struct buf *out, const char *word, const char *pair)
{
    const char *equals = strchr(pair, '=');

    if (equals && strlen(equals + 1) >= SECRET_MIN)
        buf_printf(out, " %.*s=<VALUE>", (int)(equals - word), word);
    else
        put_word(out, word);
}

static void put_param(struct buf *out, const char *word)
{
    put_variable(out, word, starts_with(word, "set=") ? word + strlen("set=") : "");
}

static void put_option(struct buf *out, const struct option *row, const char *value)
{
    buf_printf(out, " --%s", row->name);
    if (row->type == OPTION_FLAG)
        buf_printf(out, "%s%s", *value ? "=" : "", value);
    else if (!strcmp(row->name, "key") && *value != '@')
        buf_text(out, " <KEY>");
    else if (!strcmp(row->name, "set"))
        put_variable(out, value, value);
    else
        put_param(out, value);
}

static bool is_for_a_copy(const struct option *row)
{
    char *word = xprintf(" %s ", row->name);
    bool  is_listed = strstr(NOT_IN_PLACE, word);

    free(word);
    return is_listed;
}

/* Returns (owned) the command line with the additions; NULL if it is too long, or a message cannot show it. */
static char *mend(const struct line *line, const char *options, const char *prefix, bool is_in_place)
{
    struct buf text = {};

    buf_printf(&text, "millrace %s", line->verb->name);
    for (const struct given *g = line->given; g < line->given + line->given_count; g++) {
        const struct option *row =
            g->option >= COMMON ? &common_options[g->option - COMMON] : &line->verb->options[g->option];

        if (!is_in_place || !is_for_a_copy(row))
            put_option(&text, row, g->value);
    }
    buf_text(&text, options);
    for (int i = 0; i < line->operand_count; i++)
        put_param(&text, line->operands[i]);
    if (line->program)
        buf_printf(&text, " --%s", prefix);
    for (const char *const *word = line->program; word && *word && text.len <= LINE_MAX_BYTES; word++)
        put_word(&text, *word);
    for (size_t i = 0; i < text.len; i++)
        if (i == LINE_MAX_BYTES || text_is_control(text.data[i]))
            buf_free(&text);
    return text.data;
}

static void advise(const struct lacks *l, const struct line *line)
{
    const char *options = l->options.len ? l->options.data : "", *prefix = l->prefix.len ? l->prefix.data : "";
    int         in_place = line_option_named(line, "in-place");
    char       *mended = NULL;

    if (!(l->failing & MENDED_BY_OPTIONS)) {
        mended = mend(line, options, prefix, false);
        if (mended)
            complain("this mends it: %s", mended);
        else if (*options)
            complain("these options mend it:%s", options);
    } else if (!(l->failing & MENDED_IN_PLACE) && in_place >= 0 && !line_has(line, in_place)) {
        mended = mend(line, " --in-place", "", true);
        complain("if the workers share your disk, this mends it: %s", mended ? mended : "--in-place");
    }
    free(mended);
}

enum outcome lacks_refuse(const struct lacks *l, const struct line *line, bool is_dry)
{
    if (!l->causes.len || line_has(line, line_option_named(line, GO_WITHOUT)))
        return EXIT_OK;
    for (const char *cause = l->causes.data; cause < l->causes.data + l->causes.len; cause += strlen(cause) + 1)
        complain("%s", cause);
    advise(l, line);
    return give_up(is_dry ? EXIT_OK : EXIT_USAGE, "%s; to run the jobs as they are, add --" GO_WITHOUT,
                   is_dry ? "a real start would be refused" : "nothing was started");
}

void lacks_fini(struct lacks *l)
{
    buf_free(&l->causes);
    buf_free(&l->options);
    buf_free(&l->prefix);
}
