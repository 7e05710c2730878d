/* SPDX-License-Identifier: Apache-2.0 */
/* options.c - see the header. */
#include "api/submit/options.h"

#include <stdlib.h>
#include <string.h>

#include "kinds/command/spec/list.h"

#define PREFIX "job."

enum { SHORT, LONG };

bool wishes_take(struct wishes *w, const char *name, const char *value, enum err *e, struct fault *why)
{
    int             form = strncmp(name, PREFIX, strlen(PREFIX)) == 0 ? LONG : SHORT;
    enum job_option option = job_option_find(form == LONG ? name + strlen(PREFIX) : name);
    char          **place;

    if (option == JOB_OPTION_COUNT || job_options[option].is_ours)
        return false;
    place = &w->given[form][option];
    *e = *place ? fault_set(why, ERR_PARAM, "the parameter %s is given twice", name) : ERR_OK;
    if (!*place)
        *place = xstrdup(value);
    return true;
}

/* Whether the command that is to run has a parameter of this name. */
static bool is_declared(const struct kind_spec *kind, const struct limits *limits, const struct args *args,
                        const char *name)
{
    int                   row = kind == &command_spec ? kind_param_find(kind, "command") : -1;
    const char           *chosen = row < 0 ? NULL : args_text(args, row);
    const struct command *command = chosen && limits->commands ? commands_find(limits->commands, chosen) : NULL;

    return command && command_param_find(command, name);
}

static enum err settle(struct wishes *w, int i, const struct kind_spec *kind, const struct limits *limits,
                       struct args *args, struct fault *why)
{
    const char *name = job_options[i].name;
    char      **given = &w->given[SHORT][i], **option = &w->given[LONG][i];
    enum err    e = ERR_OK;

    if (*given && is_declared(kind, limits, args, name)) {
        e = args_set(kind, args, name, *given, why);
    } else if (*given && *option) {
        return fault_set(why, ERR_PARAM, "the parameter %s is given twice, also as " PREFIX "%s", name, name);
    } else if (*given) {
        *option = *given;
        *given = NULL;
    }
    if (!e && *option && job_options[i].is_need && !kind->runs_programs)
        return fault_set(why, ERR_PARAM, "%s is for jobs that run a program; those of the kind %s do not take it", name,
                         kind->name);
    return !e && *option ? job_option_read((enum job_option)i, option, why) : e;
}

enum err wishes_settle(struct wishes *w, const struct kind_spec *kind, const struct limits *limits, struct args *args,
                       struct fault *why)
{
    enum err e = ERR_OK;

    for (int i = 0; i < JOB_OPTION_COUNT && !e; i++)
        if (w->given[SHORT][i] || w->given[LONG][i])
            e = settle(w, i, kind, limits, args, why);
    return e;
}

const char *wishes_value(const struct wishes *w, enum job_option option) { return w->given[LONG][option]; }

void wishes_move(struct wishes *w, struct msg *m)
{
    for (int i = 0; i < JOB_OPTION_COUNT; i++)
        if (w->given[LONG][i]) {
            m->options[i] = w->given[LONG][i];
            w->given[LONG][i] = NULL;
        }
}

void wishes_free(struct wishes *w)
{
    for (int i = 0; i < JOB_OPTION_COUNT; i++) {
        free(w->given[SHORT][i]);
        free(w->given[LONG][i]);
    }
}
