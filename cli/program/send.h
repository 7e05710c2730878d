/* SPDX-License-Identifier: Apache-2.0 */
/* send.h - a program of this machine, made known to the fleet: what verbs with --with and "--" have in common. */
#ifndef MILLRACE_CLI_SEND_H
#define MILLRACE_CLI_SEND_H

#include "cli/cli.h"
#include "common/buf.h"
#include "common/sha256.h"

/* What the command line says of it. Borrowed. */
struct sent_program {
    const char *const *with;        /* files and folders; NULL behind the last. NULL: none */
    const char *const * not ;       /* folders that do not belong to it; the same */
    const char        *environment; /* NULL: the gateway's choice */
    const char *const *arguments;   /* what is run, and its arguments; NULL behind the last */
    bool               is_dry;      /* nothing is sent */
};

/* Sends its files, at least one, if the fleet lacks them. id: what jobs call them by. Complains where that fails. */
enum outcome program_send_files(struct cli *cli, const struct sent_program *program, char id[SHA256_HEX_BYTES]);

/* Sends the program if the fleet lacks it, and appends what a job of it is posted to, below /jobs/: "run?program=..".
 * Complains where it cannot be had. */
enum outcome program_send(struct cli *cli, const struct sent_program *program, struct buf *target);

#endif
