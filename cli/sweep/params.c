/* SPDX-License-Identifier: Apache-2.0 */
/* params.c - the parameters of a run's job: those that all runs share, and those that are filled for each. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cli/client/job_objects.h"
#include "cli/sweep/sweep.h"
#include "common/amount.h"
#include "common/job/job_options.h"
#include "common/job/object.h"
#include "common/str.h"

#define PREFIX "job."
#define OUTPUTS_KEPT 1000000 /* for the comparison; bounds the memory */

/* ---- reading ---- */

static enum outcome read_given(struct sweep *s)
{
    static const char *const own[] = {"arg", "program", "separator", "group", "index", "values"};
    const struct line       *line = &s->cli->line;
    const char              *text;

    for (int at = 0; (text = line_next(line, PROGRAM + PROGRAM_PARAM, &at));)
        if (!job_batch_put_param(s->params, text))
            return EXIT_USAGE;
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (json_object_get(s->params, own[i]))
            return give_up(EXIT_USAGE, "sweep sets the parameter %s itself", own[i]);
    if (json_object_get(s->params, "env") && strcmp(text_of(s->params, "env"), s->program.environment) != 0)
        return give_up(EXIT_USAGE, "the environment is given more than once; give it once");
    if (s->program.environment)
        json_object_set_new(s->params, "env", json_string(s->program.environment));
    return EXIT_OK;
}

/* value: a text, or the list of a repeated parameter. Returns NULL after the last one. */
static const char *text_at(const json_t *value, size_t i)
{
    return json_string_value(i || json_is_array(value) ? json_array_get(value, i) : value);
}

static unsigned use_of(const char *name)
{
    if (job_is_object_param(name, INPUT_OBJECT))
        return USED_IN_INPUT;
    return job_is_object_param(name, OUTPUT_OBJECT) ? USED_IN_OUTPUT : USED_IN_PARAM;
}

static const char *without_prefix(const char *name) { return starts_with(name, PREFIX) ? name + strlen(PREFIX) : name; }

/* Braces in these parameters may be meant as text. Returns NULL for the others. */
static const char *advice_for_text(const char *name)
{
    if (!strcmp(name, "label"))
        return "without label=, each run is labelled with its values";
    return strcmp(name, "callback") ? NULL : "the receiver finds the run's values in the body";
}

static enum outcome refuse_braces(const struct sweep *s, const struct placeholder *p, const char *name)
{
    char        *problem = xprintf("in %s stands for nothing", name);
    struct fault why;

    placeholder_refuse_braces(&s->grid, p, problem, &why);
    free(problem);
    return give_up(EXIT_USAGE, "%s", why.detail);
}

/* Marks the columns that the text uses. Sets *is_filled if it has anything to replace. */
static enum outcome mark_uses(struct sweep *s, const char *name, const char *text, bool *is_filled)
{
    const char *advice = advice_for_text(without_prefix(name));

    for (struct placeholder p = {0}; placeholder_next_in_param(&s->grid, text, &p);) {
        if (advice && placeholder_has_value(&p))
            return give_up(EXIT_USAGE, "%s takes no placeholder such as %.*s; %s", name, (int)p.len, p.at, advice);
        if (p.column == NO_COLUMN && !advice && !memchr(p.at, '"', p.len))
            return refuse_braces(s, &p, name);
        *is_filled |= p.column != NO_COLUMN;
        s->has_varying_address |= use_of(name) != USED_IN_PARAM && placeholder_has_value(&p);
        if (p.column >= 0)
            s->grid.columns[p.column].uses |= use_of(name);
    }
    return EXIT_OK;
}

/* Moves addresses, and parameters with placeholders, from s->params to s->varying. */
static enum outcome take_varying(struct sweep *s)
{
    const char *name, *text;
    json_t     *value;
    void       *next;

    json_object_foreach_safe(s->params, next, name, value)
    {
        bool is_filled = use_of(name) != USED_IN_PARAM;

        for (size_t i = 0; strcmp(name, "set") != 0 && (text = text_at(value, i)); i++)
            if (mark_uses(s, name, text, &is_filled))
                return EXIT_USAGE;
        if (is_filled) {
            json_object_set(s->varying, name, value);
            json_object_del(s->params, name);
        }
    }
    return EXIT_OK;
}

/* given: NAME=VALUE or NAME. */
static enum outcome check_variable(const struct sweep *s, const char *given)
{
    int name = (int)strcspn(given, "=");

    for (struct placeholder p = {0}; given[name] && placeholder_next_in_param(&s->grid, given + name + 1, &p);)
        if (placeholder_has_value(&p) || (p.is_bare && p.len == strlen(given + name + 1)))
            return give_up(EXIT_USAGE,
                           "--set gives all runs the same value, and does not replace %.*s. Start the command with "
                           "`-- env %.*s=%.*s ...`; or, to keep the braces, export the variable and give --set %.*s",
                           (int)p.len, p.at, name, given, (int)p.len, p.at, name, given);
    return EXIT_OK;
}

enum outcome sweep_read_params(struct sweep *s)
{
    const char  *given;
    enum outcome o = read_given(s);

    for (int at = 0; !o && (given = line_next(&s->cli->line, PROGRAM + PROGRAM_SET, &at));)
        o = check_variable(s, given);
    for (size_t i = 0; !o && (given = text_at(json_object_get(s->params, "set"), i)); i++)
        o = check_variable(s, given);
    return o ? o : take_varying(s);
}

/* ---- one run ---- */

/* An address gets the long name of its option, which also keeps it apart from output=tar. */
static const char *sent_name(const char *name, const char *value)
{
    if (!is_object(value) || use_of(name) == USED_IN_PARAM)
        return name;
    return use_of(name) == USED_IN_INPUT ? INPUT_OBJECT : OUTPUT_OBJECT;
}

json_t *sweep_fill_params(const struct sweep *s, int64_t number)
{
    json_t     *params = json_object(), *value;
    const char *name, *text;

    json_object_foreach(s->varying, name, value)
    {
        for (size_t i = 0; params && (text = text_at(value, i)); i++) {
            char *filled = placeholder_fill_param(&s->grid, text, number);
            char *pair = xprintf("%s=%s", sent_name(name, filled), filled);

            if (!job_batch_put_param(params, pair)) {
                json_decref(params);
                params = NULL;
            }
            free(pair);
            free(filled);
        }
    }
    return params;
}

/* Finds here what the gateway would refuse, when a part of the sweep is running already. Only the gateway knows the
 * limits of the fleet. */
static enum err check_value(const char *name, const char *value, struct fault *why)
{
    enum job_option option = job_option_find(without_prefix(name));
    int64_t         number;
    char           *copy;
    enum err        e;

    if (use_of(name) != USED_IN_PARAM && is_object(value))
        return object_read_address(value, &(struct object_address){0}, why);
    if (use_of(name) != USED_IN_PARAM && (strcmp(name, "output") != 0 || strcmp(value, "tar") != 0))
        return fault_set(why, ERR_PARAM, "%s must be s3://BUCKET/KEY, not '%.200s'; for local files, use %s", name,
                         value, use_of(name) == USED_IN_INPUT ? "--with" : "--out");
    if ((!strcmp(name, "timeout") || !strcmp(name, "deadline")) && !amount_read(value, UNIT_SECONDS, &number))
        return fault_set(why, ERR_PARAM, "%s must be a duration such as 90, 5m or 1h30m, not '%.60s'", name, value);
    if (!strcmp(name, "name") && (!*value || *value == '-' || strchr(value, '/') || strlen(value) > NAME_MAX))
        return fault_set(
            why, ERR_PARAM,
            "name must be a file name without a slash or leading dash, not '%.200s'; {1/} is the last part "
            "of {1}",
            value);
    if (option == JOB_OPTION_COUNT)
        return ERR_OK;
    copy = xstrdup(value);
    e = job_option_read(option, &copy, why);
    free(copy);
    return e;
}

/* Returns the bytes of this parameter of a run; 0 if it is absent or malformed. */
static int64_t size_in(const struct sweep *s, const json_t *filled, const char *name)
{
    int64_t bytes;

    return amount_read(text_of(json_object_get(filled, name) ? filled : s->params, name), UNIT_BYTES, &bytes) ? bytes
                                                                                                              : 0;
}

static enum err check_sizes(const struct sweep *s, const json_t *filled, struct fault *why)
{
    int64_t first = size_in(s, filled, "memory"), most = size_in(s, filled, "memory_max");

    if (!most || first <= most)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "memory_max (%s) must be at least memory (%s)",
                     amount_format(most, UNIT_BYTES).text, amount_format(first, UNIT_BYTES).text);
}

static enum outcome check_filled(struct sweep *s, int64_t number, json_t *params)
{
    const char  *address = job_find_object(params, OUTPUT_OBJECT), *name;
    int64_t      other = address ? count_of(s->outputs, address) : 0;
    json_t      *value;
    struct fault why;

    if (other)
        return give_up(EXIT_USAGE,
                       "runs %lld and %lld would both write %s; put a placeholder for each value that varies into the "
                       "address, such as {1}",
                       (long long)other, (long long)number, address);
    if (address && number <= OUTPUTS_KEPT)
        json_object_set_new(s->outputs, address, json_integer(number));
    json_object_foreach(params, name, value)
    {
        if (check_value(name, text_at(value, 0), &why)) {
            sweep_refuse_run(s, number, &why);
            return EXIT_REFUSED; /* as if the gateway had found it */
        }
    }
    if (check_sizes(s, params, &why)) {
        sweep_refuse_run(s, number, &why);
        return EXIT_REFUSED;
    }
    return EXIT_OK;
}

/* All runs get the same packages: those for the pool of the first. A worker that they do not fit fails its job. */
static void note_for_packages(struct sweep *s, json_t *first)
{
    const char *name;
    json_t     *value;

    json_object_foreach(first, name, value)
    {
        char *pair = xprintf("%s=%s", name, text_at(value, 0));

        packages_note_param(&s->program.packages, pair);
        free(pair);
    }
}

enum outcome sweep_check_params(struct sweep *s, int64_t number, const struct command_line *line)
{
    json_t      *params = sweep_fill_params(s, number);
    enum outcome o = params ? check_filled(s, number, params) : EXIT_USAGE;

    (void)line;
    if (!o && number == 1 && s->program.packages.path)
        note_for_packages(s, params);
    json_decref(params);
    return o;
}
