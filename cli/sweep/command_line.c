/* SPDX-License-Identifier: Apache-2.0 */
/* command_line.c - joins the pieces of a template with the values of one run. */
#include "cli/sweep/command_line.h"

#include <stdlib.h>
#include <string.h>

#include "common/job/job_options.h"
#include "common/sys/quote.h"
#include "common/sys/unquoted.h"
#include "common/text.h"

#define ARGUMENTS_MAX 4096 /* bytes; PARAMS_REST_BYTES of kinds/kind.h */
#define ARGUMENT_OVERHEAD 5
#define FIRST_SEPARATOR 0x2060 /* the word joiner, which is invisible where a job's arguments are shown */
#define NEXT_SEPARATOR 0xe000  /* private use */

/* Puts the separator around the text and after each of its braces, so that it forms and hides no placeholder. */
static void put_separated(struct buf *out, const char *text, size_t len, const char *separator)
{
    buf_text(out, separator);
    for (size_t i = 0; i < len; i++) {
        buf_append(out, text + i, 1);
        buf_text(out, text[i] == '{' ? separator : "");
    }
    buf_text(out, separator);
}

/* Sets word i of out->words, and of out->sent if there is that list. */
static enum err fill_word(const struct template *t, size_t i, int64_t number, struct command_line *out,
                          struct fault *why)
{
    struct buf word = {0}, sent = {0};
    enum err   e = ERR_OK;

    for (const struct piece *p = t->words[i].pieces; !e; p++) {
        size_t start = word.len + p->len;
        char  *value;

        buf_append(&word, p->text, p->len);
        buf_append(&sent, p->text, out->sent ? p->len : 0);
        if (p->after.column == NO_COLUMN)
            break;
        value = placeholder_value(t->grid, &p->after, number);
        if (p->after.is_code)
            buf_text(&word, value);
        else if (!quote_value(out->words, i, &word, value,
                              p[1].len || p[1].after.column == NO_COLUMN ? p[1].text : " "))
            e = fault_set(why, ERR_PARAM,
                          "the value '%.60s' cannot be quoted where it stands in '%.200s'; pass it as an argument of "
                          "its own, as in: sh -c 'echo \"$1\"' sh {1}, or write %.*s" CODE_SUFFIX "} if it is code",
                          value, t->words[i].text, (int)p->after.len - 1, p->after.at);
        free(value);
        if (out->sent)
            put_separated(&sent, word.len ? word.data + start : "", word.len - start, out->separator);
    }
    free(out->words[i]);
    out->words[i] = buf_detach(&word);
    if (out->sent)
        out->sent[i] = buf_detach(&sent);
    return e;
}

static int count_for_worker(const char *word)
{
    int count = 0;

    for (const char *at = word; (at = strchr(at, '{')); at++)
        count += placeholder_is_for_worker(at, strcspn(at, "}") + 1);
    return count;
}

/* A value could make a placeholder, or with a $ at its end hide one of the template. */
static bool could_be_misread(const struct template *t, char *const *words)
{
    for (size_t i = 0; i < t->count; i++) {
        int count = t->words[i].count > 1 ? count_for_worker(words[i]) : 0;

        if (count && (count != count_for_worker(t->words[i].text) || strstr(words[i], "${")))
            return true;
    }
    return false;
}

/* A single character cannot come about where two texts are joined. */
static void choose_separator(struct command_line *line)
{
    bool is_used = true;

    for (uint32_t c = FIRST_SEPARATOR; is_used; c = c == FIRST_SEPARATOR ? NEXT_SEPARATOR : c + 1) {
        line->separator[text_put_character(c, line->separator)] = '\0';
        is_used = false;
        for (char **word = line->words; *word; word++)
            is_used |= strstr(*word, line->separator) != NULL;
    }
}

/* Adds the values that are only in an address; if the command shows none, all. */
static void put_other_values(const struct grid *g, struct buf *label)
{
    bool is_empty = !label->len;

    for (const struct column *c = g->columns; c < g->columns + g->column_count; c++)
        if (is_empty || (!(c->uses & USED_IN_COMMAND) && (c->uses & (USED_IN_INPUT | USED_IN_OUTPUT))))
            buf_printf(label, "%s ", c->value);
}

static bool has_value(const struct word *w)
{
    for (size_t i = 0; i < w->count; i++)
        if (placeholder_has_value(&w->pieces[i].after))
            return true;
    return false;
}

/* Of a word that is a whole script, only the values are shown. */
static void put_label(const struct template *t, int64_t number, struct command_line *out)
{
    struct buf *label = &out->label;
    size_t      max = (size_t)job_options[JOB_OPTION_label].most;

    for (size_t i = 0; i < t->count; i++) {
        const struct word *w = &t->words[i];
        const char        *option = has_value(w) ? template_option_before(t, w) : NULL;

        if (has_value(w) && !strchr(w->text, ' '))
            buf_printf(label, "%s%s%s ", option ? option : "", option ? " " : "", out->words[i]);
        for (size_t k = 0; k + 1 < w->count && strchr(w->text, ' '); k++) {
            char *value = placeholder_value(t->grid, &w->pieces[k].after, number);

            if (placeholder_has_value(&w->pieces[k].after))
                buf_printf(label, "%s ", value);
            free(value);
        }
    }
    put_other_values(t->grid, label);
    label->len -= label->len > 0;
    if (label->len > max) {
        label->len = max - strlen("...");
        label->len -= text_unfinished(label->data, label->len);
        buf_text(label, "...");
    }
    text_tame(label->data, label->len);
}

static void put_values(const struct template *t, struct buf *out)
{
    for (size_t i = 0; i < t->grid->column_count; i++) {
        buf_text(out, i ? "," : "{");
        buf_json(out, t->titles[i]);
        buf_text(out, ":");
        buf_json(out, t->grid->columns[i].value);
    }
    buf_text(out, "}");
}

/* Finds here what the gateway would refuse, when a part of the sweep is running already. */
static enum err check_limits(const struct command_line *line, struct fault *why)
{
    size_t   bytes = 0;
    enum err e = **line->words ? ERR_OK : fault_set(why, ERR_PARAM, "the name of the program is empty");

    for (char **word = line->sent ? line->sent : line->words; *word && !e; word++) {
        bytes += strlen(*word) + ARGUMENT_OVERHEAD;
        e = text_check("an argument", *word, SIZE_MAX, "\n\r\t", why);
    }
    if (!e && bytes > ARGUMENTS_MAX)
        e = fault_set(why, ERR_PARAM,
                      "the command line has more than %d bytes, with %d for each argument; put long texts into files",
                      ARGUMENTS_MAX, ARGUMENT_OVERHEAD);
    if (!e && line->values.len > (size_t)job_options[JOB_OPTION_values].most)
        e = fault_set(why, ERR_PARAM, "the values have more than %d bytes with their names; remove long columns",
                      (int)job_options[JOB_OPTION_values].most);
    return e;
}

static enum err fill_words(const struct template *t, int64_t number, struct command_line *out, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < t->count && !e; i++)
        e = fill_word(t, i, number, out, why);
    return e;
}

enum err command_line_fill(const struct template *t, int64_t number, struct command_line *out, struct fault *why)
{
    enum err e;

    *out = (struct command_line){.words = xcalloc(t->count + 1, sizeof *out->words)};
    put_values(t, &out->values);
    e = fill_words(t, number, out, why);
    if (!e)
        e = check_limits(out, why);
    if (!e && could_be_misread(t, out->words)) {
        choose_separator(out);
        out->sent = xcalloc(t->count + 1, sizeof *out->sent);
        e = fill_words(t, number, out, why) ? why->err : check_limits(out, why);
    }
    if (!e)
        put_label(t, number, out);
    return e;
}

void command_line_free(struct command_line *line)
{
    strings_free(line->words);
    strings_free(line->sent);
    buf_free(&line->label);
    buf_free(&line->values);
}
