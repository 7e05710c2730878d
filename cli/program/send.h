/* SPDX-License-Identifier: Apache-2.0 */
/* send.h - uploads a local program to the fleet, for the verbs that accept --with and "--". */
#ifndef MILLRACE_CLI_SEND_H
#define MILLRACE_CLI_SEND_H

#include "cli/cli.h"
#include "common/buf.h"
#include "common/sha256.h"

/* A program as given on the command line. All fields are borrowed; the lists end with NULL. */
struct sent_program {
    const char *const *with;        /* files and folders, or NULL */
    const char *const *skipped;     /* folders to leave out, or NULL */
    const char        *environment; /* NULL: the gateway's default */
    const char *const *arguments;   /* the command and its arguments */
    bool               is_dry;      /* upload nothing */
};

/* Returns the values of the option --with, and NULL after them. The list is owned, its texts are borrowed. */
const char **program_files_given(const struct line *line, int option);

/* Uploads the files (at least one) unless the fleet has them, and sets the program's id. Prints any error. */
enum outcome program_send_files(struct cli *cli, const struct sent_program *program, char id[SHA256_HEX_BYTES]);

/* Does the same if there are files, and appends the job's path below /jobs/ to target: "run?program=..". */
enum outcome program_send(struct cli *cli, const struct sent_program *program, struct buf *target);

#endif
