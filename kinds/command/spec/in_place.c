/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.c - refuses the parameters and options that do not go with a job in place. */
#include "kinds/command/spec/in_place.h"

#include "common/job/in_place.h"
#include "common/job/job_options.h"
#include "common/str.h"
#include "kinds/command/spec/sent.h"

static enum err refuse(const char *name, struct fault *why)
{
    return fault_set(why, ERR_PARAM, "a job in place works on the files of its folder; leave out %s", name);
}

bool in_place_is_asked(const struct args *args)
{
    const char *name = args_text(args, kind_param_find(&run_spec, "env"));

    return name && !strcmp(name, IN_PLACE_ENVIRONMENT);
}

const char *in_place_seal(const struct args *args)
{
    size_t      at = 0;
    const char *pair = args_next(args, "set", &at);

    return pair && starts_with(pair, IN_PLACE_SEAL) && !args_next(args, "set", &at) ? pair + strlen(IN_PLACE_SEAL) : "";
}

enum err in_place_check(const struct args *args, struct fault *why)
{
    static const char *const texts[] = {"program", "packages", "build", "name"}, *const lists[] = {"blob", "data"};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (args_text(args, kind_param_find(&run_spec, texts[i])))
            return refuse(texts[i], why);
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        if (args_rest(args, lists[i]))
            return refuse(lists[i], why);
    if (sent_collects(args))
        return refuse("collect", why);
    if (sent_has_state(args))
        return refuse(SENT_STATE ", and save checkpoints there", why);
    if (!*in_place_seal(args))
        return fault_set(why, ERR_PARAM,
                         "a job in place takes its variables from a private file; start it with --in-place of "
                         "`millrace run` or `sweep`");
    return ERR_OK;
}

enum err in_place_check_options(char *const *options, struct fault *why)
{
    static const enum job_option refused[] = {JOB_OPTION_reuse, JOB_OPTION_result_of, JOB_OPTION_input_object};

    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        if (options[refused[i]] && strcmp(options[refused[i]], "0") != 0)
            return refuse(job_options[refused[i]].name, why);
    return ERR_OK;
}
