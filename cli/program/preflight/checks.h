/* SPDX-License-Identifier: Apache-2.0 */
/* checks.h - the checks behind preflight_check, and what they share. */
#ifndef MILLRACE_CLI_PREFLIGHT_CHECKS_H
#define MILLRACE_CLI_PREFLIGHT_CHECKS_H

#include "cli/program/preflight/names.h"
#include "cli/program/preflight/preflight.h"

/* Tools that are Python, or run in it. */
#define PYTHON_TOOLS "python* pypy* ipython* jupyter* pytest snakemake"

/* All is borrowed. */
struct preflight {
    const struct line     *line;
    const char *const     *words; /* the command, with the lists of a sweep */
    struct sent_program   *program;
    struct lacks          *lacks; /* of the program */
    const struct mentions *mentions;
    const json_t          *environment; /* the job's entry of GET /environments, or NULL */
};

/* True if the line has this option of the verb. */
bool preflight_has_option(const struct preflight *p, const char *name);

/* True if the line has a parameter that starts so, such as "timeout=". */
bool preflight_has_param(const struct preflight *p, const char *start);

/* True if --set or the operator gives jobs this variable. */
bool preflight_is_set(const struct preflight *p, const char *name);

/* True if the command or one of its scripts has the text as whole words, outside a comment. */
bool preflight_has_text(const struct preflight *p, const char *text);

/* The same for any of the starts, which commas separate, with the end after it. */
bool preflight_has_any(const struct preflight *p, const char *starts, const char *end);

/* True if the command or one of its scripts runs one of the tools, which are patterns of names_match. */
bool preflight_runs(const struct preflight *p, const char *tools);

/* batch.c */
bool is_batch_variable(const char *name);
void check_batch_variables(const struct preflight *p);

/* unsent.c. unsent_other_name returns the end of a local path under which that file is sent, or NULL. */
const char *unsent_other_name(const struct sent_program *program, const char *path);
void        check_unsent(const struct preflight *p);

/* The others need p->environment. */

/* exported.c */
void check_variables(const struct preflight *p);

/* tools.c */
void check_functions(const struct preflight *p);
void check_tools(const struct preflight *p);
void check_startup_files(const struct preflight *p);
void check_git(const struct preflight *p);

/* hidden.c */
bool is_hidden_path(const struct preflight *p, const char *text); /* it is here, and not in a job's sandbox */
void check_paths(const struct preflight *p);

#endif
