/* SPDX-License-Identifier: Apache-2.0 */
/* state.h - OUTPUT/.millrace: what a run must know to be gone on with.
 *
 *   lock      held by the client that works there
 *   journal   the dataset, what is computed, the plan, each end; see map/core/state.c
 *   tmp/      results that are not whole yet; emptied when a run begins
 *
 * For a bucket as the output, the folder is in the user's state directory (prefix.h).
 *
 * The journal is there when the whole plan is. A file that it calls done has its
 * output under its final name. Lines are gathered and written by state_save, or earlier
 * if there are many.
 */
#ifndef MILLRACE_CLI_MAP_STATE_H
#define MILLRACE_CLI_MAP_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "cli/map/core/plan.h"
#include "cli/map/core/record.h"
#include "cli/map/core/target.h"
#include "common/err.h"

#define STATE_FOLDER ".millrace"
#define GROUP_BYTES 64
#define GROUP_NAME_BYTES 201
#define STATE_REQUESTS 32

/* The group that takes the jobs. */
struct state_group {
    char     id[GROUP_BYTES];        /* "": none yet */
    char     name[GROUP_NAME_BYTES]; /* "": an older client made it */
    char     retain[24];             /* seconds, as the user asked; "": the gateway's default */
    int64_t  size; /* 0: an earlier release made it, and its jobs get no label, index or replaces */
    uint64_t at;   /* where the journal names it */
};

/* Where the program of a run comes from, so that a later client can send it again. Each is owned; NULL or "": none. */
struct sources {
    char *files;    /* the client's folder and each path of --with, a line each */
    char *packages; /* the absolute path of --packages */
    char *values;   /* a digest of the variables of --set */
};

struct state {
    char             *output;  /* owned: absolute path, or a prefix (prefix.h) */
    char             *home;    /* owned: the folder of the journal */
    char             *dataset; /* owned: as output; NULL: there is no run yet */
    char             *target;  /* owned: what is computed: "image?ops=rotate%3A45" */
    char             *choice;  /* owned: with which files, choice.h; NULL as long as there is no run */
    struct sources    sources;
    struct try_limits limits;
    char *requests[STATE_REQUESTS]; /* owned: target and limits of the last sessions, newest first; then NULL */
    struct state_group group;
    uint64_t          position;           /* in the group's ends: all before it are in the journal */
    int               lock_fd, journal_fd;
    bool               is_dry;
    uint64_t          size;       /* bytes of the journal, the gathered ones too */
    uint64_t          session_at; /* where in it this client's own lines begin */
    struct buf        gathered;
    bool              has_lost_files; /* that a job wrote, in any session */
};

/* How a file ended. */
struct ending {
    bool        is_done;
    int64_t     started_ms;    /* wall time; 0: it never ran */
    int64_t     run_us;        /* from claim to end: CPU time where each slot has a core */
    const char *worker;        /* "" unless it ran */
    uint64_t    bytes;         /* done: of the output */
    const char *output;        /* done: its name, relative to the output folder */
    const char *type;          /* done: the content type of an output object; NULL or "": none */
    const char *job;           /* of a failure, or a result of this run; NULL or "": none */
    const char *code, *detail; /* failed: why */
    const char *cause;         /* failed: the same in short; NULL or "": the gateway gave none */
};

/* Opens the folder `home`, made where it is missing, and locks it; p gets the plan of an earlier run, if there is one.
 * output and home are taken; a home of NULL is OUTPUT/.millrace. is_dry: nothing is made, locked or changed. ERR_BUSY:
 * another client works there. */
enum err state_open(char *output, char *home, bool is_dry, struct state *st, struct plan *p,
                    struct fault *why) MUST_CHECK;
void     state_close(struct state *st);

/* Removes what a killed client had not finished to write. */
void state_empty_temporaries(const struct state *st);

/* Writes the journal of a new run, of the dataset and target in st: the plan as a whole or nothing. */
enum err state_begin(struct state *st, const struct plan *p, struct fault *why) MUST_CHECK;

/* Removes the journal of a run that never began: what is said next may be something else. */
void state_forget(const struct state *st);

void state_note_session(struct state *st, int64_t wall);                    /* a client begins, or goes on */
void state_note_lost_files(struct state *st);
void state_note_choice(struct state *st, const char *choice);               /* from here on */
void state_note_limits(struct state *st, const struct try_limits *limits);  /* from here on */
void state_note_file(struct state *st, const struct plan *p, size_t index); /* new or changed: to be done */
void state_note_again(struct state *st, struct plan *p, size_t index);      /* its last job does not count any more */
void state_note_position(struct state *st, uint64_t position);
void state_note_end(struct state *st, struct plan *p, size_t index, const struct ending *end);

/* From here on. A target or a member of sources that is NULL stays as it is. */
void state_note_target(struct state *st, const char *target, const struct sources *sources);

/* A new group, with a position of 0. The files that are to be done get their places in it, unless they are gone. */
void state_note_group(struct state *st, struct plan *p, const struct state_group *group);

/* Writes what was gathered. is_durable: it survives a power cut from now on. */
enum err state_save(struct state *st, bool is_durable, struct fault *why) MUST_CHECK;

/* How a file ended that did, from the journal; out borrows from memory. */
bool state_read_end(const struct state *st, const struct plan *p, size_t index, struct buf *memory, struct ending *out);

/* Copies each member of from that is not NULL. Returns true if that has changed `to`. */
bool sources_update(struct sources *to, const struct sources *from);
void sources_fini(struct sources *sources);

/* The cause of a failure, or else its detail. */
const char *ending_cause(const struct ending *end);

/* Finds the job of the current group with which the file last failed. Returns false if there is none. */
bool state_failed_job(const struct state *st, const struct plan *p, size_t index, char job[RECORD_ID_BYTES]);

/* Whether the file ended in this session. */
bool state_is_of_session(const struct state *st, const struct plan_file *file);

/* OUTPUT/.millrace/tmp/NAME, or OUTPUT/NAME; appended with a NUL. */
void state_path_temporary(const struct state *st, const char *name, struct buf *out);
void state_path_output(const struct state *st, const char *name, struct buf *out);

#endif
