/* SPDX-License-Identifier: Apache-2.0 */
/* state.h - the folder that outlives an attempt: filled with what an earlier one had left there, and kept again and
 * again while the program runs. */
#ifndef MILLRACE_COMMAND_STATE_H
#define MILLRACE_COMMAND_STATE_H

#include <stdbool.h>

#include "common/checksum.h"
#include "kinds/command/run/folder.h"
#include "kinds/checkpoint_files.h"

#define STATE_CONTINUED 85 /* exit status of a program that wants to be continued */

struct state {
    struct keeper       *keeper;                /* borrowed; NULL: nobody keeps it */
    const struct folder *home;                  /* borrowed: the folder that it is in */
    char                 print[CHECKSUM_BYTES]; /* of what is kept already; "": nothing */
    bool                 is_new;                /* something was kept that this attempt has made */
};

/* Before the program begins. ERR_DISK_FULL, ERR_IO. */
enum err state_restore(struct state *s, struct keeper *keeper, const struct folder *home, struct fault *why) MUST_CHECK;

/* Whether it should be kept now. */
bool state_is_due(const struct state *s);

/* Keeps what is new in it, if anything. ERR_COMMAND: too much, or too deep; ERR_RESULT_LARGE, ERR_DISK_FULL, ERR_IO. */
enum err state_keep(struct state *s, struct fault *why);

#endif
