/* SPDX-License-Identifier: Apache-2.0 */
/* send.h - uploads a local program to the fleet, for the verbs that accept --with and "--".
 *
 *   program_read -> program_send -> preflight_check -> program_params -> program_fini
 */
#ifndef MILLRACE_CLI_SEND_H
#define MILLRACE_CLI_SEND_H

#include "cli/program/file_list.h"
#include "cli/program/lacks.h"
#include "cli/program/packages.h"

/* The options that describe a program. Their rows are adjacent in a verb's table, in this order. */
enum {
    PROGRAM_WITH,
    PROGRAM_PACKAGES,
    PROGRAM_SET,
    PROGRAM_ENVIRONMENT,
    PROGRAM_PARAM,
    PROGRAM_WITHOUT,
    PROGRAM_COUNT
};

/* clang-format off */
#define PROGRAM_ROWS(first) \
    [(first) + PROGRAM_WITH] = {"with", 'w', OPTION_FILES, "PATH", \
        "a file, folder or s3:// address that the program needs; may be repeated", 0, 0, NULL}, \
    [(first) + PROGRAM_PACKAGES] = {"packages", 0, OPTION_FILE, "PATH", \
        "its Python packages: a virtual environment, requirements.txt, pyproject.toml, a lock, or a PEP 723 script", \
        0, 0, NULL}, \
    [(first) + PROGRAM_SET] = {"set", 0, OPTION_TEXTS, "NAME[=VALUE]", \
        "a variable for the program; NAME alone passes on its value here; may be repeated", 0, 0, NULL}, \
    [(first) + PROGRAM_ENVIRONMENT] = {"env", 'e', OPTION_TEXT, "NAME", \
        "the environment to run in (the first one, or the first that fits --packages)", 0, 0, NULL}, \
    [(first) + PROGRAM_PARAM] = {"param", 'p', OPTION_TEXTS, "NAME=VALUE", \
        "a parameter of each job, as timeout=6h, memory=12G (one hour, 4 GiB), memory_max=64G or pool=NAME; " \
        "may be repeated", 0, 0, NULL}, \
    [(first) + PROGRAM_WITHOUT] = GO_WITHOUT_ROW
/* clang-format on */

struct sent_program {
    const char    **with;        /* files and folders: an owned list of borrowed paths that ends with NULL */
    const char     *skipped[2];  /* borrowed: folders to leave out, or NULL */
    const char     *environment; /* borrowed: from --env or the parameter env; NULL: not given */
    char          **variables;   /* owned: as from variables_read, or NULL */
    struct packages packages;
    bool            is_dry;               /* upload and build nothing */
    bool            is_in_place;          /* --in-place: nothing is sent, and runs see what the client sees */
    bool            collects;             /* the jobs do, so the files get times */
    char            id[SHA256_HEX_BYTES]; /* of the files; "": none were sent */

    struct file_list files;    /* what was sent */
    char           **data;     /* owned: the values of the parameter `data`, for strings_free; or NULL */
    bool             had_data; /* an earlier run had, so even a dry run needs the gateway's limits for equal ids */

    struct lacks lacks;     /* that were found so far */
    char       **inherited; /* owned: the parameters of inherit.h, for strings_free; or NULL */
};

/* Returns the values of the option --with, and NULL after them. The list is owned, its texts are borrowed. */
const char **program_files_given(const struct line *line, int option);

/* Returns the name of a given option that needs a program (--with, --packages or --set), or NULL. */
const char *program_option_given(const struct line *line, int first);

/* If the command, also after `env NAME=VALUE..`, is a file in bin/ of the virtual environment at prefix, replaces it
 * with the name that a job finds in PATH. prefix may be NULL, or any value of --packages. */
void program_use_venv(struct line *line, const char *prefix);

/* Reads the options of PROGRAM_ROWS(first), and calls program_use_venv. Prints any error. Call program_fini in any
 * case.
 */
enum outcome program_read(struct line *line, int first, struct sent_program *program);

/* Takes note of a further "NAME=VALUE", which may decide the environment or pool. pair is borrowed until the end. */
void program_note_param(struct sent_program *program, const char *pair);

/* True if --packages names the standard input. */
bool program_reads_stdin(const struct sent_program *program);

/* Refuses the job's input file, which may be NULL, if it and --packages both name the standard input. */
enum outcome program_check_stdin(const struct sent_program *program, const char *file);

/* Uploads the packages and files that the fleet lacks, and sets their ids. Editable installs are added to the files.
 * Prints any error. */
enum outcome program_send(struct cli *cli, struct sent_program *program);

/* The same for the files alone. */
enum outcome program_send_files(struct cli *cli, struct sent_program *program);

/* After program_send: true if a job finds a file or folder at this relative path. */
bool program_has(const struct sent_program *program, const char *path);

/* Returns "NAME=VALUE" for `program`, `packages`, each `data` and `set`, for `env` if the packages chose it, and
 * the inherited ones. The list is for strings_free. The verb adds --env, --param and the arguments. */
char **program_params(const struct sent_program *program);

void program_fini(struct sent_program *program);

#endif
