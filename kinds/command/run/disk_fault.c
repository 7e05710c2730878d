/* SPDX-License-Identifier: Apache-2.0 */
/* disk_fault.c - reports whether the disk of the private folder may have caused a program's error. It looks while the
 * job's files are still there. The worker looks again without them (worker/slot/disks.c). */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/sys/disk_space.h"
#include "kinds/command/run/launch_impl.h"
#include "kinds/command/run/output/signs.h"

#define TEST_NAME ".millrace-test"
#define EXIT_CANNOT_EXECUTE 126 /* of a shell */
#define CROWDED_SHARE 4         /* others have taken 1/4 of the space */

/* Finds what statvfs does not show, such as a quota. The program itself can cause the ignored errors. */
static bool refuses_writes(int folder)
{
    if (mkdirat(folder, TEST_NAME, S_IRWXU))
        return errno != EEXIST && errno != EACCES;
    (void)unlinkat(folder, TEST_NAME, AT_REMOVEDIR);
    return false;
}

/* NEED_EXEC makes the job wait for another worker, and a program may have its own use for the status. */
static void report_noexec(struct task *task, const char *output)
{
    bool has_status = task->status == W_EXITCODE(EXIT_CANNOT_EXECUTE, 0), has_text = signs_blame_noexec(output);

    if (has_status || has_text)
        need_set(&task->report.need, has_status && has_text ? NEED_EXEC : NEED_EXEC_PERHAPS, "");
}

static void inspect(struct run *r, const char *output, bool has_failed)
{
    struct disk_report *report = &r->task->report.disk;
    struct disk_space   space = disk_space_of(r->folder.path);
    bool                is_broken = space.is_full || refuses_writes(r->folder.fd), is_blamed = signs_blame_disk(output);

    report->is_suspect = has_failed ? is_blamed || is_broken : is_blamed && (is_broken || space.is_low);
    report->is_text_alone = report->is_suspect && !is_broken && !space.is_low;
    if (report->is_suspect && space.is_full) {
        report->room_bytes = disk_space_used(r->folder.fd) + space.free_bytes + 1;
        report->is_crowded = report->room_bytes < r->free_bytes - r->free_bytes / CROWDED_SHARE;
    }
    if (space.is_noexec && !r->task->report.need.what)
        report_noexec(r->task, output);
}

void disk_fault_begin(struct run *r) { r->free_bytes = disk_space_of(r->folder.path).free_bytes; }

/* A shell script goes on after a failed write, and then completes with a wrong result. */
void disk_fault_report(struct run *r, enum err e)
{
    char output[TAIL_BYTES + 1];

    if (r->launch->in_place || (e && e != ERR_COMMAND && e != ERR_COMMAND_AGAIN))
        return;
    tail_print(&r->tail, output);
    if (!e && r->progress.raised)
        inspect(r, r->progress.exception, true);
    else if (e || signs_blame_disk(output) || signs_blame_noexec(output))
        inspect(r, output, e != ERR_OK);
}
