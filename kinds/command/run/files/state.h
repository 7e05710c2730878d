/* SPDX-License-Identifier: Apache-2.0 */
/* state.h - the program's state folder, restored from the last checkpoint and saved repeatedly while it runs. */
#ifndef MILLRACE_COMMAND_STATE_H
#define MILLRACE_COMMAND_STATE_H

#include <stdbool.h>

#include "common/checksum.h"
#include "common/sys/tar.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/checkpoint_files.h"

#define STATE_CONTINUED 85 /* exit status of a program that asks to be continued */

/* Files outside the state folder that belong to each checkpoint. Zeroed: there are none. */
struct state_extra {
    enum err (*save)(void *ctx, tar_put_fn *put, void *put_ctx, struct fault *why); /* adds them to the tar */
    enum err (*restore)(void *ctx, int state, struct fault *why); /* moves them out of the unpacked state folder */
    void *ctx;
    bool  is_large; /* they may be why a checkpoint exceeds its limit */
};

/* Is called for each chunk of a checkpoint, unless on_write is NULL. */
struct state_observer {
    void (*on_write)(void *ctx);
    void *ctx;
};

/* Has the last word on a checkpoint that has been written, unless check is NULL. */
struct state_approval {
    enum err (*check)(void *ctx);
    void *ctx;
};

struct state {
    struct state_approval    approval;
    struct state_observer    observer;
    struct state_extra       extra;
    struct checkpoint_files *io;                          /* borrowed; NULL: the state is not saved */
    const struct folder     *home;                        /* borrowed: the private folder */
    char                     fingerprint[CHECKSUM_BYTES]; /* of the last checkpoint; "": none */
    bool                     is_new;                      /* this attempt has saved a checkpoint */
};

/* Call before the program starts. ERR_DISK_FULL, ERR_IO. */
enum err state_restore(struct state *s, struct checkpoint_files *io, const struct folder *home,
                       struct state_extra extra, struct fault *why) MUST_CHECK;

/* True if the worker has requested a checkpoint. */
bool state_is_due(const struct state *s);

/* Saves the folder if it changed. ERR_COMMAND (too large or deep), ERR_RESULT_LARGE, ERR_DISK_FULL, ERR_IO. */
enum err state_save(struct state *s, struct fault *why);

/* The same after the program has paused. Extra files may have changed since this attempt's last checkpoint. */
enum err state_save_last(struct state *s, struct fault *why);

#endif
