/* SPDX-License-Identifier: Apache-2.0 */
/* mentions.h - the variables, tools, files and paths that commands and their scripts name.
 *
 * Nothing is run, so this is an estimate: all branches count, and a name that a program computes does not. */
#ifndef MILLRACE_CLI_MENTIONS_H
#define MILLRACE_CLI_MENTIONS_H

#include <jansson.h>
#include <stdbool.h>

/* In a word or value: a part that is known only at run time. */
#define MENTIONS_UNKNOWN "\1"

enum { PATH_IN_SCRIPT = 1, PATH_IS_CREATED = 2 };

/* An input of the command line, an input of a script, and an output of either. */
enum { FILE_OF_LINE = 1, FILE_OF_SCRIPT = 2, FILE_IS_WRITTEN = 4 };

/* Zeroed, it is empty. Each json_t is an owned set of names.h, or NULL. */
struct mentions {
    json_t *read;           /* variables that are read before they are assigned */
    json_t *optional;       /* variables that have a default somewhere, or are tested */
    json_t *assigned;       /* variables, with their last values */
    json_t *from_argument;  /* variables for which a script takes its first argument */
    json_t *tools;          /* the first words of commands */
    json_t *functions;      /* that a script defines */
    json_t *paths;          /* starting with /, ~/ or ../, with the PATH_* flags of all their uses */
    json_t *files;          /* that exist on this machine, with the FILE_* flags of all their uses */
    json_t *scripts;        /* files that are run, with their texts */
    json_t *written;        /* the names of outputs so far */
    size_t  expanded_bytes; /* of the values that have replaced variables */

    bool has_run_program; /* the command that is being added has run one that may have made any file */
};

/* words ends with NULL. Reads each script only once. */
void mentions_add(struct mentions *m, const char *const *words);

/* Reads any file as a script, also one of the system. */
void mentions_add_file(struct mentions *m, const char *path);

void mentions_fini(const struct mentions *m);

#endif
