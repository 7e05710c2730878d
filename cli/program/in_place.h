/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.h - the client's side of --in-place: it writes a voucher in place of sending a program.
 *
 *   in_place_read -> [in_place_take_input] -> in_place_write -> in_place_sign.. -> in_place_submitted -> in_place_fini
 *
 * Start with a zeroed struct. Each function prints its own errors. */
#ifndef MILLRACE_CLI_IN_PLACE_H
#define MILLRACE_CLI_IN_PLACE_H

#include "cli/program/send.h"
#include "cli/scratch.h"
#include "common/job/in_place.h"
#include "common/voucher/voucher.h"

/* clang-format off */
#define IN_PLACE_ROW {"in-place", 0, OPTION_FLAG, NULL, \
    "run in this folder with your variables, on workers that have --in-place; send and collect nothing", 0, 0, NULL}
/* clang-format on */

struct in_place {
    struct voucher voucher;
    char          *root;                     /* owned */
    char           copy[SCRATCH_PATH_BYTES]; /* of an input that can be read only once, or "" */
    int            copy_fd;
    bool           may_have_job; /* set by a verb that submits before in_place_submitted */
    bool           is_submitted;
};

/* Call it after program_read with the same `first`. collect: the verb's row of --collect. */
enum outcome in_place_read(const struct line *line, int first, int collect, struct sent_program *program,
                           struct in_place *p);

/* Vouches for the job's input. *file becomes the path to upload, borrowed from p. */
enum outcome in_place_take_input(struct in_place *p, const char **file);

enum outcome in_place_write(struct in_place *p);

/* Returns the value of the job's parameter `set` (owned). The arguments are those of seal_make. */
char *in_place_sign(const struct in_place *p, const char *const *words, const char *separator, const char *numbers);

/* collection, id: as for vouchers_note. */
void in_place_submitted(struct cli *cli, struct in_place *p, const char *collection, const char *id);

/* Warns if no live worker would run the jobs. */
void in_place_check_workers(struct cli *cli, const struct sent_program *program);

/* Removes the voucher unless a job may still need it. o: the verb's outcome. */
void in_place_fini(struct cli *cli, struct in_place *p, enum outcome o);

#endif
