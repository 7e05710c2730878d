/* SPDX-License-Identifier: Apache-2.0 */
/* state.h - the program's state folder, restored from the last checkpoint and saved repeatedly while it runs. */
#ifndef MILLRACE_COMMAND_STATE_H
#define MILLRACE_COMMAND_STATE_H

#include <stdbool.h>

#include "common/checksum.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/checkpoint_files.h"

#define STATE_CONTINUED 85 /* exit status of a program that asks to be continued */

struct state {
    struct checkpoint_files *io;                          /* borrowed; NULL: the state is not saved */
    const struct folder     *home;                        /* borrowed: the private folder */
    char                     fingerprint[CHECKSUM_BYTES]; /* of the last checkpoint; "": none */
    bool                     is_new;                      /* this attempt has saved a checkpoint */
};

/* Call before the program starts. ERR_DISK_FULL, ERR_IO. */
enum err state_restore(struct state *s, struct checkpoint_files *io, const struct folder *home,
                       struct fault *why) MUST_CHECK;

/* True if the worker has requested a checkpoint. */
bool state_is_due(const struct state *s);

/* Saves the folder if it changed. ERR_COMMAND (too large or deep), ERR_RESULT_LARGE, ERR_DISK_FULL, ERR_IO. */
enum err state_save(struct state *s, struct fault *why);

#endif
