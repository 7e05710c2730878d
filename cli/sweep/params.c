/* SPDX-License-Identifier: Apache-2.0 */
/* params.c - the parameters of a run's job. */
#include <string.h>

#include "cli/client/job_objects.h"
#include "cli/sweep/sweep.h"

static const char *const address_options[ADDRESS_COUNT] = {INPUT_OBJECT, OUTPUT_OBJECT};

enum outcome sweep_read_params(struct sweep *s)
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
    if (s->program.environment)
        json_object_set_new(s->params, "env", json_string(s->program.environment));
    return EXIT_OK;
}

/* Moves the addresses of objects out of the common parameters. Returns true if one has a placeholder. */
bool sweep_take_addresses(struct sweep *s)
{
    bool has_placeholder = false;

    for (int i = 0; i < ADDRESS_COUNT; i++) {
        const char *name = job_find_object(s->params, address_options[i]);

        if (!name)
            continue;
        s->addresses[i] = xstrdup(text_of(s->params, name));
        json_object_del(s->params, name);
        has_placeholder |= template_find_placeholder(&s->grid, s->addresses[i], &(size_t){0}) != NULL;
    }
    return has_placeholder;
}

/* A value that --set NAME takes from the client's environment may have any text. */
enum outcome sweep_check_variables(const struct sweep *s)
{
    const char *given;

    for (int at = 0; (given = line_next(&s->cli->line, PROGRAM + PROGRAM_SET, &at));) {
        int         name = (int)strcspn(given, "=");
        size_t      len = 0;
        const char *found = given[name] ? template_find_placeholder(&s->grid, given + name + 1, &len) : NULL;

        if (found)
            return give_up(EXIT_USAGE,
                           "--set gives all runs the same value, and does not replace %.*s. Start the command with "
                           "`-- env %.*s=%.*s ...`; or, to keep the braces, export the variable and give --set %.*s",
                           (int)len, found, name, given, (int)len, found, name, given);
    }
    return EXIT_OK;
}

/* To bound the memory, only the outputs of the first RUNS_UNASKED runs are kept for the comparison. */
enum outcome sweep_check_output(struct sweep *s, int64_t number, const struct command_line *line)
{
    struct buf   address = {0};
    int64_t      other;
    enum outcome o = EXIT_OK;

    (void)line;
    if (!s->addresses[OUTPUT])
        return EXIT_OK;
    template_fill_text(&s->grid, s->addresses[OUTPUT], number, &address);
    other = count_of(s->outputs, address.data);
    if (other)
        o = give_up(EXIT_USAGE,
                    "runs %lld and %lld would both write %s; put a placeholder for each value that varies "
                    "into the address, such as {1}",
                    (long long)other, (long long)number, address.data);
    else if (number <= RUNS_UNASKED)
        json_object_set_new(s->outputs, address.data, json_integer(number));
    buf_free(&address);
    return o;
}

void sweep_put_addresses(const struct sweep *s, int64_t number, struct buf *job)
{
    for (int i = 0; i < ADDRESS_COUNT; i++) {
        struct buf address = {0};

        if (!s->addresses[i])
            continue;
        template_fill_text(&s->grid, s->addresses[i], number, &address);
        buf_printf(job, ",\"%s\":", address_options[i]);
        buf_json(job, address.data);
        buf_free(&address);
    }
}
