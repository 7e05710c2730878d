/* SPDX-License-Identifier: Apache-2.0 */
/* remarks.c - reports what the result of a sent program does not show: kept and lost files, and standard error. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/str.h"
#include "common/text.h"
#include "kinds/command/run/files/temporary.h"
#include "kinds/command/run/launch_impl.h"
#include "kinds/command/run/sandbox/descriptors.h"
#include "kinds/command/spec/variables.h"

#define JAVA_NOTICE "Picked up JAVA_TOOL_OPTIONS: -Djava.io.tmpdir=" /* caused by our own variable for Landlock */

static void find_beside_inputs(struct run *r)
{
    const char **inputs = xcalloc(r->launch->file_count + 1, sizeof *inputs);

    for (size_t i = 0; i < r->launch->file_count; i++)
        inputs[i] = r->launch->files[i].name;
    lost_add_folder(&r->lost, "../" FOLDER_IN "/", r->folder.fd, FOLDER_IN,
                    &(struct written_origin){.ignored = inputs, .hidden = HIDDEN_SKIPPED});
    free(inputs);
}

/* The private folder is both the parent of the working directory and HOME. */
static void find_outside(struct run *r)
{
    const char *result = r->is_out_folder ? FOLDER_OUT "/" LAUNCH_RESULT : FOLDER_OUT;
    const char *ignored[] = {SANDBOX_WORK, FOLDER_TMP, FOLDER_IN, r->command->output == OUTPUT_STDOUT ? NULL : result,
                             NULL};

    lost_add_folder(&r->lost, "../", r->folder.fd, ".",
                    &(struct written_origin){.ignored = ignored, .hidden = HIDDEN_SKIPPED});
    find_beside_inputs(r);
}

void remarks_show_name(const struct run *r, const char *name, char out[REPORT_NAME_BYTES])
{
    struct buf text = {0};
    size_t     len = REPORT_NAME_BYTES - sizeof "...";

    buf_text(&text, name);
    variables_hide(r->task->args, &text);
    text_tame(text.data, text.len);
    len = text.len <= len ? text.len : len - text_unfinished(text.data, len);
    snprintf(out, REPORT_NAME_BYTES, "%.*s%s", (int)len, text.data, len < text.len ? "..." : "");
    buf_free(&text);
}

static void show_names(const struct run *r, const struct lost *files, char out[REPORT_LOST_NAMES][REPORT_NAME_BYTES])
{
    for (int i = 0; i < REPORT_LOST_NAMES && files->names[i]; i++)
        remarks_show_name(r, files->names[i], out[i]);
}

void remarks_report_lost(struct run *r)
{
    struct program_report *report = &r->task->report;

    find_outside(r);
    report->files = r->written.count;
    show_names(r, &r->written, report->files_names);
    report->lost = r->lost.count;
    report->skipped = r->lost.skipped;
    show_names(r, &r->lost, report->lost_names);
}

/* folder: taken; or -1. */
static void find_temporary(const struct run *r, struct lost *found, int folder, const char *path)
{
    if (folder < 0)
        return;
    temporary_find(found, folder, path, r->task->args, r->origin.sent);
    close(folder);
}

/* Landlock refuses both folders, and without a sandbox their files stay. */
void remarks_report_temporary(struct run *r)
{
    struct program_report *report = &r->task->report;
    struct lost            found = {0};

    if (!sandbox_has_namespaces(r->launch->sandbox))
        return;
    find_temporary(r, &found, openat(r->folder.fd, FOLDER_TMP, OPEN_FOLDER), "/tmp");
    find_temporary(r, &found, descriptors_receive(r->shm_socket), "/dev/shm");
    report->temporary = found.count;
    show_names(r, &found, report->temporary_names);
    lost_free(&found);
}

void remarks_report_stderr(struct run *r)
{
    struct program_report *report = &r->task->report;
    char                  *lines;

    if (!r->stderr_bytes)
        return;
    failure_hide_variables(r, &r->stderr_tail);
    lines = tail_lines(&r->stderr_tail, REPORT_STDERR_BYTES);
    if (!starts_with(lines, JAVA_NOTICE) || strchr(lines, '\n') || r->stderr_bytes > REPORT_STDERR_BYTES) {
        report->stderr_bytes = r->stderr_bytes;
        memcpy(report->output, lines, strlen(lines) + 1);
    }
    free(lines);
}

void remarks_add_stderr(struct run *r, const char *bytes, size_t len)
{
    tail_add(&r->stderr_tail, bytes, len);
    r->stderr_bytes += (int64_t)len;
}
