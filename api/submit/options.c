/* SPDX-License-Identifier: Apache-2.0 */
/* options.c - separates a job's options from the parameters of its kind or command. */
#include "api/submit/options.h"

#include <stdlib.h>
#include <string.h>

#include "kinds/command/spec/list.h"
#include "kinds/command/spec/sent.h"

#define PREFIX "job."

/* input= and output= are short for the two options, if their value is an address: other values have other meanings. */
static const char *const short_names[JOB_OPTION_COUNT] = {
    [JOB_OPTION_input_object] = "input", [JOB_OPTION_output_object] = "output"};

static enum job_option find_short(const char *name, const char *value)
{
    if (object_has_scheme(value) && strcmp(name, short_names[JOB_OPTION_input_object]) == 0)
        return JOB_OPTION_input_object;
    if (object_has_scheme(value) && strcmp(name, short_names[JOB_OPTION_output_object]) == 0)
        return JOB_OPTION_output_object;
    return JOB_OPTION_COUNT;
}

bool options_set(struct options *o, const char *name, const char *value, enum err *e, struct fault *why)
{
    bool            has_prefix = strncmp(name, PREFIX, strlen(PREFIX)) == 0;
    enum job_option option = job_option_find(has_prefix ? name + strlen(PREFIX) : name);
    char          **place;

    if (option == JOB_OPTION_COUNT && (option = find_short(name, value)) != JOB_OPTION_COUNT)
        o->is_short[option] = true;
    if (option == JOB_OPTION_COUNT || job_options[option].is_internal)
        return false;
    place = has_prefix ? &o->values[option] : &o->bare[option];
    *e = *place ? fault_set(why, ERR_PARAM, "the parameter %s is given twice", name) : ERR_OK;
    if (!*place)
        *place = xstrdup(value);
    return true;
}

/* Whether the job's command has a parameter of this name. */
static bool is_declared(const struct kind_spec *kind, const struct limits *limits, const struct args *args,
                        const char *name)
{
    int                   row = kind == &command_spec ? kind_param_find(kind, "command") : -1;
    const char           *chosen = row < 0 ? NULL : args_text(args, row);
    const struct command *command = chosen && limits->commands ? commands_find(limits->commands, chosen) : NULL;

    return command && command_param_find(command, name);
}

enum err options_resolve(struct options *o, const struct kind_spec *kind, const struct limits *limits,
                         struct args *args, struct fault *why)
{
    enum err e = ERR_OK;

    for (int i = 0; i < JOB_OPTION_COUNT && !e; i++) {
        const char *name = o->is_short[i] ? short_names[i] : job_options[i].name;

        if (o->bare[i] && is_declared(kind, limits, args, name)) {
            e = args_set(kind, args, name, o->bare[i], why);
        } else if (o->bare[i] && o->values[i]) {
            e = fault_set(why, ERR_PARAM, "the parameter %s is given twice, also as " PREFIX "%s", name,
                          job_options[i].name);
        } else if (o->bare[i]) {
            o->values[i] = o->bare[i];
            o->bare[i] = NULL;
        }
        if (e || !o->values[i])
            continue;
        if (job_options[i].is_need && !kind->runs_programs)
            return fault_set(why, ERR_PARAM, "%s is for jobs that run a program, not for the kind %s", name,
                             kind->name);
        if (i == JOB_OPTION_process && !kind->check_process)
            return fault_set(why, ERR_PARAM, "process is for the kind run, not for the kind %s", kind->name);
        if (i == JOB_OPTION_abi && kind != &run_spec)
            return fault_set(why, ERR_PARAM, "abi is for the kind run, not for the kind %s", kind->name);
        if (i == JOB_OPTION_output_object && kind == &run_spec && sent_collects(args))
            return fault_set(why, ERR_PARAM,
                             "collected files cannot go to an object; leave out collect, and write them into {out}/");
        e = job_option_read((enum job_option)i, &o->values[i], why);
        if (!e && i == JOB_OPTION_process)
            e = kind->check_process(args, why);
    }
    return e;
}

void options_fini(struct options *o)
{
    for (int i = 0; i < JOB_OPTION_COUNT; i++) {
        free(o->values[i]);
        free(o->bare[i]);
    }
}
