/* SPDX-License-Identifier: Apache-2.0 */
/* report.h - what an executor has learned from a program's output, for the job's record. */
#ifndef MILLRACE_JOB_REPORT_H
#define MILLRACE_JOB_REPORT_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

#define REPORT_CAUSE_BYTES 400
#define REPORT_OUTPUT_BYTES 4096
#define REPORT_STDERR_BYTES 400 /* of `output`, if the job has completed */
#define REPORT_EXCEPTION_MAX 65536
#define PROGRAM_GRACE_MS 5000 /* from SIGTERM to SIGKILL, after a cancel or at the time limit */
#define REPORT_LOST_NAMES 3
#define REPORT_NAME_BYTES 128
#define REPORT_NEED_BYTES 512

/* What a job has missed on this worker. The comments describe the value. */
enum need_of {
    NEED_NOTHING,
    NEED_ABI,          /* of its packages */
    NEED_GLIBC,        /* the version for its packages */
    NEED_LOADER_GLIBC, /* the version that the dynamic loader has asked for */
    NEED_MACHINE,      /* as from uname */
    NEED_PYTHON,       /* major.minor */
    NEED_MEMORY,       /* none: more than the worker's default */
    NEED_PLACE,        /* a phrase: what is missing for a run in place, which has not started */
    NEED_EXEC,         /* none: a TMPDIR that is not mounted noexec */
    NEED_EXEC_PERHAPS, /* the same, but the program's error may have another cause */
    NEED_COUNT
};

struct program_need {
    uint32_t what; /* enum need_of */
    char     value[REPORT_NEED_BYTES];
};

static inline void need_set(struct program_need *need, enum need_of what, const char *value)
{
    need->what = what;
    snprintf(need->value, sizeof need->value, "%s", value);
}

/* The disk of the private folder, at the end of a run. */
struct disk_report {
    uint32_t is_suspect;    /* 1: it may have caused the program's error */
    uint16_t is_text_alone; /* 1: only the program's output says so */
    uint16_t is_crowded;    /* 1: it was full, and others have taken much of the space that the job had at its start */
    int64_t  room_bytes;    /* if it was full: what the job's files could take; else 0 */
};

/* The texts are UTF-8 with a NUL, and "" if there is nothing to report. */
struct program_report {
    int64_t raised;                      /* of a job that completed: calls that raised an exception */
    char    cause[REPORT_CAUSE_BYTES];   /* one line: why the job failed, such a call's exception, or else a hint */
    char    output[REPORT_OUTPUT_BYTES]; /* the last lines of the program's stderr */

    /* Of a job that failed, whose calls raised, or that has completed after an error of the disk. */
    struct program_need need;
    uint32_t            blames_environment; /* 1: its interpreter or a listed module may be broken */
    uint32_t            is_unstarted;       /* 1: the program is known not to have started */
    uint32_t            is_final;           /* 1: another attempt would fail in the same way */
    uint32_t            exception_bytes;    /* in place of the result: what a kept process answered as it failed */
    struct disk_report  disk;

    /* Of a sent program that completed. */
    int64_t stderr_bytes;
    int64_t files; /* that it wrote without `collect`; they are lost unless the worker has their blob */
    char    files_names[REPORT_LOST_NAMES][REPORT_NAME_BYTES];
    int64_t lost, skipped; /* other files that no result has; those of them that are hidden, or links that lead out */
    char    lost_names[REPORT_LOST_NAMES][REPORT_NAME_BYTES];
    int64_t temporary; /* files that it left in /tmp or /dev/shm, and that may be results */
    char    temporary_names[REPORT_LOST_NAMES][REPORT_NAME_BYTES];

    mode_t  closed;        /* the rights that a file of its {out} denies, as from tar_closed */
    int64_t peak_bytes;    /* of memory; 0: not measured */
    int64_t reached_bytes; /* the job's memory limit, if it has memory_max and has failed at that limit; else 0 */
};

/* What the executor of a program tells its worker while a job runs. */
struct memory_use {
    _Atomic int64_t bytes, largest_bytes; /* anonymous memory of all its processes, and of the largest */
    _Atomic bool    has_oom_kill;         /* the kernel has killed one of them for lack of memory */
};

/* Starts the last line of `output` if a job with collect=1 has failed after writing files. Their names follow. */
#define REPORT_FAILED_FILES "millrace: not collected: "

#define REPORT_TIME_LIMIT "the attempt took longer than its time limit of %" PRId64 " s"

/* So many causes that differ only in numbers are shown as one, followed by this text. */
#define SIMILAR_CAUSES_MIN 3
#define SIMILAR_CAUSES_TEXT ", and the same with other numbers"

#endif
