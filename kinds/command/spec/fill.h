/* SPDX-License-Identifier: Apache-2.0 */
/* fill.h - what a client chose, put into what the operator listed.
 *
 * An argument of argv may contain {in}, {out}, {state} and the {name} of a parameter, any number of them, and {{ and }}
 * for the braces themselves. Whatever is put there stays within that one argument: there is no shell, and nothing is
 * split. If the argument is itself the text of a program, paths and values are quoted for it (quote.h), and one that may
 * still run as code is refused (unquoted.h). Neither holds for {name:code}.
 */
#ifndef MILLRACE_COMMAND_FILL_H
#define MILLRACE_COMMAND_FILL_H

#include "kinds/command/spec/list.h"

#define PLACEHOLDER_IN "in"
#define PLACEHOLDER_OUT "out"
#define PLACEHOLDER_STATE "state" /* unless a parameter is called so */

/* What stands for these: paths. */
struct places {
    const char *in, *out, *state;
};

/* A piece of an argument. */
struct piece {
    const char *start; /* of the text, or of the placeholder's name */
    size_t      len;
    bool        is_name;
    bool        is_code; /* the placeholder ends with :code, which len leaves out */
};

/* Takes the piece at *at off and moves on: 1; 0: the end; -1: a brace that belongs to no placeholder. */
int piece_next(const char **at, struct piece *out);

/* The command that args name, every parameter declared, given or with a default, and matching its pattern; the file
 * name fit to be one. ERR_PARAM, also for a value that may run as code; ERR_BODY for such a name. */
enum err command_choose(const struct commands *list, const struct args *args, const struct command **out,
                        struct fault *why) MUST_CHECK;

/* Whether an input file may be called so. ERR_PARAM. */
enum err command_check_name(const char *name, struct fault *why) MUST_CHECK;

/* For an input whose name quote_path cannot quote. ERR_BODY, so that `millrace map` fails this file and goes on. */
enum err command_refuse_name(const char *name, struct fault *why);

/* The name under which a program finds its input. Borrowed from args. */
const char *command_input_name(const struct args *args);

/* The arguments for args that were chosen so, NULL behind the last. Owned: strings_free. */
char **command_argv(const struct command *c, const struct args *args, const struct places *places);

#endif
