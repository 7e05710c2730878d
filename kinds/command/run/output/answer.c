/* SPDX-License-Identifier: Apache-2.0 */
/* answer.c - an incremental parser; the answer may arrive in pieces of any size. */
#include "kinds/command/run/output/answer.h"

#include <stdlib.h>
#include <string.h>

#include "kinds/command/run/output/tail.h"

#define DIGITS_MAX 18
#define FAILURE_MAX (256UL * 1024)

static enum err refuse_line(const struct answer *a)
{
    struct tail line = {0};
    char        shown[TAIL_BYTES + 1];

    tail_add(&line, a->line, a->line_len);
    tail_print(&line, shown);
    return fault_set(&a->outlet.task->why, ERR_COMMAND,
                     "the program broke the protocol of process=: its answer must begin with the line 'LENGTH', "
                     "'LENGTH last', or up to 256 KiB with 'LENGTH failed' or 'LENGTH again', not '%.100s'",
                     shown);
}

static enum err read_line(struct answer *a)
{
    struct task *task = a->outlet.task;
    size_t       digits = strspn(a->line, "0123456789");
    const char  *word = a->line + digits;

    a->error = !strcmp(word, " failed\n") ? ERR_COMMAND : !strcmp(word, " again\n") ? ERR_COMMAND_AGAIN : ERR_OK;
    a->is_last = a->error || !strcmp(word, " last\n");
    a->length = strtoull(a->line, NULL, 10);
    if (!digits || digits > DIGITS_MAX || (!a->is_last && *word != '\n') || (a->error && a->length > FAILURE_MAX))
        return refuse_line(a);
    a->has_length = true;
    return a->error ? ERR_OK : outlet_check_size(task, a->length);
}

static uint64_t received(const struct answer *a) { return a->outlet.len + a->failure.len; }

enum err answer_add(struct answer *a, const char *bytes, size_t len)
{
    enum err e = ERR_OK;

    for (; len && !a->has_length && !e; bytes++, len--) {
        a->line[a->line_len++] = *bytes;
        if (*bytes == '\n' || a->line_len == sizeof a->line - 1)
            e = read_line(a);
    }
    if (e || !len)
        return e;
    if (len > a->length - received(a))
        return fault_set(&a->outlet.task->why, ERR_COMMAND,
                         "the program broke the protocol of process=: it sent more than the %llu bytes that it had "
                         "announced",
                         (unsigned long long)a->length);
    if (!a->error)
        return outlet_write(&a->outlet, bytes, len);
    buf_append(&a->failure, bytes, len);
    return ERR_OK;
}

bool answer_is_complete(const struct answer *a) { return a->has_length && received(a) == a->length; }
