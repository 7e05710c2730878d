/* SPDX-License-Identifier: Apache-2.0 */
/* line.c - the command line, read by the tables of the verbs.
 *
 * Common options stand anywhere, a verb's own behind it; "--name VALUE",
 * "--name=VALUE", "-n VALUE", "-nVALUE"; behind "--" all are operands. Of an
 * option that is given twice the last counts, unless the verb walks them.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "common/amount.h"
#include "common/buf.h"
#include "common/spelling.h"
#include "common/str.h"

const struct option common_options[] = {
    [OPTION_URL -
     COMMON] = {"url", 0, OPTION_TEXT, "URL",
                "the gateway, or several with commas between; else MILLRACE_URL, else http://127.0.0.1:8080", 0, 0,
                NULL},
    [OPTION_KEY - COMMON] = {"key", 0, OPTION_TEXT, "KEY",
                             "the gateway's bearer key, or @FILE with a key or invitation; else MILLRACE_API_KEY", 0, 0, NULL},
    [OPTION_CACERT - COMMON] = {"cacert", 0, OPTION_TEXT, "FILE",
                                "PEM file with the authority of the gateway's certificate, if the system does not "
                                "trust it; else MILLRACE_TLS_GATEWAY_CA_FILE, else MILLRACE_TLS_CA_FILE",
                                0, 0, NULL},
    [OPTION_JSON -
        COMMON] = {"json", 0, OPTION_FLAG, NULL, "print the gateway's JSON, a line for each answer", 0, 0, NULL},
    [OPTION_PATIENCE - COMMON] = {"patience", 0, OPTION_SECONDS, "DURATION",
                                  "how long to retry while the fleet is away or busy (10; waits for jobs: 300)", 0,
                                  86400, NULL},
    [OPTION_HELP - COMMON] = {"help", 'h', OPTION_FLAG, NULL, "what the verb does and takes", 0, 0, NULL},
    [OPTION_VERSION - COMMON] = {"version", 0, OPTION_FLAG, NULL, "the version of this program", 0, 0, NULL},
    {0},
};

/* Two spellings of one option. The option's row has one of them, which the help shows; the other is accepted too. */
static const struct {
    const char *verb; /* NULL: every verb that has the option */
    const char *names[2];
} synonyms[] = {
    {NULL, {"out", "output"}},
    {"hash", {"iterations", "times"}},
};

struct parser {
    int          argc, at;
    char       **argv;
    struct line *line;
    bool         are_operands; /* behind "--" */
};

/* ---- looking up ------------------------------------------------------------- */

static int find_in(const struct option *table, const char *name, size_t len, char letter)
{
    for (int i = 0; table && table[i].name; i++)
        if (letter ? table[i].letter == letter : span_is(name, len, table[i].name))
            return i;
    return -1;
}

static int find_synonym(const struct verb *verb, const char *name, size_t len)
{
    for (size_t i = 0; i < sizeof synonyms / sizeof *synonyms; i++)
        for (int side = 0; side < 2 && (!synonyms[i].verb || !strcmp(synonyms[i].verb, verb->name)); side++)
            if (span_is(name, len, synonyms[i].names[side]))
                return find_in(verb->options, synonyms[i].names[!side], strlen(synonyms[i].names[!side]), 0);
    return -1;
}

/* The option that is called so, or -1. letter 0: by its name. */
static int find_option(const struct line *line, const char *name, size_t len, char letter)
{
    int own = line->verb ? find_in(line->verb->options, name, len, letter) : -1;
    int common = own < 0 ? find_in(common_options, name, len, letter) : -1;

    if (own < 0 && line->verb)
        own = find_synonym(line->verb, name, len);
    return own >= 0 ? own : common >= 0 ? COMMON + common : -1;
}

int line_option_named(const struct line *line, const char *name)
{
    return find_in(line->verb->options, name, strlen(name), 0);
}

static const struct option *option_row(const struct line *line, int option)
{
    return option >= COMMON ? &common_options[option - COMMON] : &line->verb->options[option];
}

/* ---- one word ----------------------------------------------------------------- */

static bool read_number(const struct option *row, const char *text, double *out)
{
    int64_t whole;

    if (row->type == OPTION_INTERVAL)
        return amount_read_seconds(text, out);
    if (!amount_read(text, row->type == OPTION_SECONDS ? UNIT_SECONDS : UNIT_COUNT, &whole))
        return false;
    *out = (double)whole;
    return true;
}

static bool check_number(const struct option *row, const char *text, struct fault *why)
{
    struct amount_text wanted;
    double             value;

    if (read_number(row, text, &value) && value >= row->min && value <= row->max)
        return true;
    if (row->type == OPTION_INTERVAL)
        wanted = amount_expected_seconds(row->min, row->max);
    else
        wanted = amount_expected(row->type == OPTION_SECONDS ? UNIT_SECONDS : UNIT_COUNT, (int64_t)row->min,
                                 (int64_t)row->max);
    return fault_set(why, ERR_PARAM, "--%s is '%.40s'; it takes %s", row->name, text, wanted.text) == ERR_OK;
}

static bool keep(struct line *line, int option, const char *value, struct fault *why)
{
    const struct option *row = option_row(line, option);
    bool is_number = row->type == OPTION_COUNT || row->type == OPTION_SECONDS || row->type == OPTION_INTERVAL;

    if (is_number && !check_number(row, value, why))
        return false;
    line->given = xrealloc(line->given, (size_t)(line->given_count + 1) * sizeof *line->given);
    line->given[line->given_count++] = (struct given){option, value};
    return true;
}

/* value: what was joined to the option, NULL without. */
static bool take_option(struct parser *p, int option, const char *value, struct fault *why)
{
    const struct option *row = option_row(p->line, option);

    if (row->type == OPTION_FLAG) {
        if (value && !row->value)
            return fault_set(why, ERR_PARAM, "--%s takes no value", row->name) == ERR_OK;
        return keep(p->line, option, value ? value : "", why);
    }
    if (!value && p->at < p->argc)
        value = p->argv[p->at++];
    if (!value)
        return fault_set(why, ERR_PARAM, "--%s needs a value: %s", row->name, row->value) == ERR_OK;
    return keep(p->line, option, value, why);
}

/* Returns the name of the option that word, such as "--wiht=x", probably means, or NULL. */
static const char *guess_option(const struct verb *verb, const char *word)
{
    const char     *name = word + strspn(word, "-");
    struct spelling s = spelling_of(name, strcspn(name, "="));

    for (const struct option *o = verb ? verb->options : NULL; o && o->name; o++)
        spelling_consider(&s, o->name);
    for (const struct option *o = common_options; o->name && !(verb && verb->is_launcher); o++)
        spelling_consider(&s, o->name);
    return s.best;
}

/* The message omits a value after "=", which may be a secret. */
static bool refuse_option(struct line *line, const char *word, struct fault *why)
{
    const struct verb *verb = line->verb;
    const char        *meant = guess_option(verb, word);
    int                len = strcspn(word, "=") < 40 ? (int)strcspn(word, "=") : 40;
    struct buf         advice = {0};

    line->unknown_option = word;
    if (!verb)
        buf_text(&advice, "those of a verb come behind it");
    else if (verb->takes_program && line->operand_count)
        buf_text(&advice, "a program and its options come after \"--\"");
    else
        buf_printf(&advice, "see millrace help %s", verb->name);
    if (meant)
        buf_printf(&advice, ". Did you mean '--%s'?", meant);
    fault_set(why, ERR_PARAM, verb ? "'%.*s' is no option of '%s'; %.*s" : "'%.*s' is no option of %s; %.*s", len, word,
              verb ? verb->name : "millrace", (int)advice.len, advice.data);
    buf_free(&advice);
    return false;
}

static bool take_dashes(struct parser *p, const char *word, struct fault *why)
{
    size_t      len = strcspn(word + 2, "=");
    const char *value = word[2 + len] ? word + 3 + len : NULL;
    int         option;

    if (!word[2]) {
        p->are_operands = true;
        if (p->line->verb && p->line->verb->takes_program)
            p->line->program = p->line->operands + p->line->operand_count;
        return true;
    }
    option = find_option(p->line, word + 2, len, 0);
    return option < 0 ? refuse_option(p->line, word, why) : take_option(p, option, value, why);
}

static bool take_letter(struct parser *p, const char *word, struct fault *why)
{
    int option = find_option(p->line, "", 0, word[1]);

    return option < 0 ? refuse_option(p->line, word, why) : take_option(p, option, word[2] ? word + 2 : NULL, why);
}

const struct verb *verb_find(const struct verb *const *verbs, const char *name)
{
    while (*verbs && strcmp((*verbs)->name, name) != 0)
        verbs++;
    return *verbs;
}

const char *subverb_word(const struct verb *subverb) { return strchr(subverb->name, ' ') + 1; }

const struct verb *subverb_find(const struct verb *verb, const char *word)
{
    for (const struct verb *sub = verb->subverbs; sub && sub->name; sub++)
        if (!strcmp(subverb_word(sub), word))
            return sub;
    return NULL;
}

/* Returns our word for what other programs call so; else word itself. */
static const char *translate(const char *word)
{
    static const char *const words[][2] = {{"list", "ls"},     {"ps", "ls"},     {"queue", "ls"},   {"kill", "cancel"},
                                           {"start", "up"},    {"stop", "down"}, {"exec", "run"},   {"info", "status"},
                                           {"create", "new"},  {"add", "new"},   {"delete", "rm"},  {"remove", "rm"}};

    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (!strcmp(word, words[i][0]))
            return words[i][1];
    return word;
}

bool verb_refuse(const struct verb *const *verbs, const char *word, struct fault *why)
{
    const struct verb *translated = verb_find(verbs, translate(word));
    struct spelling    s = spelling_of(word, strlen(word));

    for (; *verbs; verbs++)
        if (!(*verbs)->is_hidden)
            spelling_consider(&s, (*verbs)->name);
    if (translated || s.best)
        return fault_set(why, ERR_PARAM, "'%.40s' is no verb; did you mean '%s'? See millrace help", word,
                         translated ? translated->name : s.best) == ERR_OK;
    return fault_set(why, ERR_PARAM, "'%.40s' is no verb; see millrace help", word) == ERR_OK;
}

/* word: what stands in the subverb's place, or "". */
static bool refuse_subverb(const struct verb *verb, const char *word, struct fault *why)
{
    const struct verb *translated = subverb_find(verb, translate(word));
    struct spelling    s = spelling_of(word, strlen(word));
    struct buf         text = {0};

    for (const struct verb *sub = verb->subverbs; sub->name; sub++) {
        buf_printf(&text, "%s'%s'", !text.len ? "" : sub[1].name ? ", " : " or ", subverb_word(sub));
        spelling_consider(&s, subverb_word(sub));
    }
    buf_printf(&text, "; see millrace help %s", verb->name);
    if (translated || s.best)
        buf_printf(&text, ". Did you mean '%s'?", translated ? subverb_word(translated) : s.best);
    fault_set(why, ERR_PARAM, "'%s' is followed by %s", verb->name, text.data);
    buf_free(&text);
    return false;
}

static bool take_operand(struct parser *p, const char *word, struct fault *why)
{
    struct line       *line = p->line;
    const struct verb *verb = line->verb;

    if (verb && !verb->subverbs) {
        line->operands[line->operand_count++] = word;
        return true;
    }
    line->verb = verb ? subverb_find(verb, word) : verb_find(line->verbs, word);
    return line->verb || (verb ? refuse_subverb(verb, word, why) : verb_refuse(line->verbs, word, why));
}

/* ---- the line -------------------------------------------------------------------- */

static bool check_operands(const struct line *line, struct fault *why)
{
    const struct verb *verb = line->verb;

    if (!verb || line_has(line, OPTION_HELP) || line_has(line, OPTION_VERSION))
        return true;
    if (verb->subverbs)
        return refuse_subverb(verb, "", why);
    if (line->operand_count >= verb->operands_min &&
        (verb->operands_max < 0 || line->operand_count <= verb->operands_max))
        return true;
    fault_set(why, ERR_PARAM, "'%s' takes %s, not %d operand%s; see millrace help %s", verb->name,
              *verb->operands ? verb->operands : "no operand", line->operand_count, line->operand_count == 1 ? "" : "s",
              verb->name);
    return false;
}

bool line_parse(const struct verb *const *verbs, int argc, char **argv, struct line *out, struct fault *why)
{
    struct parser p = {argc, 1, argv, out, false};
    bool          is_fine = true;

    *out = (struct line){.verbs = verbs, .operands = xcalloc((size_t)argc + 1, sizeof *out->operands)};
    while (is_fine && p.at < argc) {
        const char *word = argv[p.at++];

        if (p.are_operands || word[0] != '-' || !word[1])
            is_fine = take_operand(&p, word, why);
        else
            is_fine = word[1] == '-' ? take_dashes(&p, word, why) : take_letter(&p, word, why);
    }
    if (out->program)
        out->operand_count = (int)(out->program - out->operands);
    return is_fine && check_operands(out, why);
}

/* A key, a URL or a variable may be a secret. */
static bool may_show(const struct line *line, const struct given *given)
{
    return option_is_file(option_row(line, given->option)) ||
           (given->option != OPTION_KEY && !strpbrk(given->value, "=@") && !starts_with(given->value, "http"));
}

void line_warn_of_repeats(const struct line *line)
{
    for (int i = 0; i < line->given_count; i++) {
        const struct given  *given = &line->given[i];
        const struct option *row = option_row(line, given->option);

        if (row->type != OPTION_TEXTS && row->type != OPTION_FILES &&
            strcmp(given->value, line_text(line, given->option, "")) != 0)
            complain("only the last --%s counts, so %.300s is ignored; give the option once", row->name,
                     may_show(line, given) ? given->value : "an earlier one");
    }
}

void line_free(struct line *line)
{
    free(line->operands);
    free(line->given);
    *line = (struct line){0};
}

/* ---- asking it --------------------------------------------------------------------- */

const char *line_text(const struct line *line, int option, const char *fallback)
{
    for (int i = line->given_count; i-- > 0;)
        if (line->given[i].option == option)
            return line->given[i].value;
    return fallback;
}

bool line_has(const struct line *line, int option) { return line_text(line, option, NULL); }

int64_t line_count(const struct line *line, int option, int64_t fallback)
{
    return (int64_t)line_real(line, option, (double)fallback);
}

double line_real(const struct line *line, int option, double fallback)
{
    const char *text = line_text(line, option, NULL);
    double      value;

    return text && read_number(option_row(line, option), text, &value) ? value : fallback;
}

const char *line_next(const struct line *line, int option, int *at)
{
    while (*at < line->given_count)
        if (line->given[(*at)++].option == option)
            return line->given[*at - 1].value;
    return NULL;
}
