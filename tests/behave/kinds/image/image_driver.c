/* SPDX-License-Identifier: Apache-2.0 */
/* image_driver.c - kind image without a fleet: runs files through it.
 *
 * It reads a call a line, words with tabs between them:
 *
 *   jailed|free IN OUT MEMORY_MAX ROOM_MAX [NAME=VALUE ...]
 *
 * and answers each with a line: the exit status of the process that did it, the seconds of CPU that it took, and the
 * number of bytes that it said, which follow. That process is forked from this one, which has loaded the libraries;
 * loading them takes longer than most images.
 *
 * What it says is where the result lay, "room" or "file" (of a free run alone: nobody raises the limits of a jailed
 * one), its content type, its checksum or "-", and the seconds that the job took. Exit status 1: refused; it says the
 * sentence, as "CODE: DETAIL". 128 + N: signal N ended it.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "kinds/image/run/prepare.h"
#include "kinds/task.h"
#include "worker/executor/jail.h"

#define RESULT_MAX ((uint64_t)1 << 30)
#define OUT_FD 3
#define WORDS_MAX 32

/* What the process in the jail leaves. */
struct left {
    char           type[RESULT_TYPE_BYTES], sum[CHECKSUM_BYTES];
    bool           is_file;
    uint64_t       len;
    int64_t        ms;
    _Atomic double progress;
    char           room[] __attribute__((aligned(64)));
};

struct call {
    bool        is_jailed;
    struct buf  input;
    uint64_t    memory_max, room_max;
    struct args args;
};

_Noreturn static void give_up(const struct fault *why)
{
    fprintf(stderr, "%s: %s\n", err_code(why->err), why->detail);
    exit(1);
}

_Noreturn static void stop(const char *what)
{
    perror(what);
    exit(2);
}

static void read_file(const char *path, struct buf *out)
{
    FILE  *f = fopen(path, "rb");
    size_t got;

    if (!f)
        stop(path);
    while ((got = fread(buf_reserve(out, 65536), 1, 65536, f)) > 0)
        out->len += got;
    fclose(f);
}

static void read_call(int argc, char **argv, struct call *c)
{
    struct fault  why;
    struct limits limits = {.inline_max = RESULT_MAX, .has_blobs = true};
    struct input  in = {.refs = ""};
    uint64_t      bytes;

    c->is_jailed = strcmp(argv[0], "jailed") == 0;
    read_file(argv[1], &c->input);
    c->memory_max = strtoull(argv[3], NULL, 10);
    c->room_max = strtoull(argv[4], NULL, 10);
    args_init(&c->args);
    for (int i = 5; i < argc; i++) {
        char *value = strchr(argv[i], '=');

        *value = '\0';
        if (args_set(&image_spec, &c->args, argv[i], value + 1, &why))
            give_up(&why);
    }
    in.body_len = c->input.len;
    if (args_complete(&image_spec, &c->args, &why) || image_spec.check(&c->args, &in, &limits, &bytes, &why))
        give_up(&why);
}

/* The process that does it, as an executor would. */
_Noreturn static void work(const struct call *c, struct left *left)
{
    struct fault why;
    struct task  task = {.args = &c->args,
                         .input = c->input.data,
                         .input_len = c->input.len,
                         .refs = "",
                         .output = left->room,
                         .output_fd = c->is_jailed ? -1 : OUT_FD,
                         .output_max = RESULT_MAX,
                         .room_max = c->room_max,
                         .memory_max = c->memory_max,
                         .threads = 1,
                         .progress = &left->progress};
    int64_t      begin;

    if (image_prepare(&why) || image_warm_up(c->memory_max, &why) ||
        (c->is_jailed && jail_enter(OUT_FD, c->memory_max, JAIL_MAKES_THREADS, &why)))
        give_up(&why);
    begin = mono_ms();
    if (image_run(&task))
        give_up(&task.why);
    left->ms = mono_ms() - begin;
    left->is_file = task.is_file;
    left->len = task.output_len;
    memcpy(left->type, task.type, sizeof left->type);
    memcpy(left->sum, task.sum, sizeof left->sum);
    exit(0);
}

/* Runs in a process of its own; returns its exit status. */
static int answer(int argc, char **argv)
{
    static struct call c;
    struct left       *left;
    int                status;
    pid_t              pid;

    read_call(argc, argv, &c);
    left = mmap(NULL, sizeof *left + c.room_max, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (left == MAP_FAILED || open(argv[2], O_RDWR | O_CREAT | O_TRUNC, 0600) != OUT_FD)
        stop(argv[2]);
    pid = fork();
    if (pid == 0)
        work(&c, left);
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        stop("fork");
    if (WIFSIGNALED(status))
        return 128 + WTERMSIG(status);
    if (WEXITSTATUS(status))
        return WEXITSTATUS(status);
    if (!left->is_file && write(OUT_FD, left->room, left->len) != (ssize_t)left->len)
        stop(argv[2]);
    printf("%s %s %s %.3f\n", left->is_file ? "file" : "room", left->type, *left->sum ? left->sum : "-",
           (double)left->ms / 1000);
    return left->progress == 1 ? 0 : 3;
}

static double seconds_of(const struct rusage *u)
{
    return (double)(u->ru_utime.tv_sec + u->ru_stime.tv_sec) +
           (double)(u->ru_utime.tv_usec + u->ru_stime.tv_usec) / 1000000;
}

/* Answers a call by a process that says into a pipe: a jailed one may not write into files. */
static void answer_apart(int count, char **words)
{
    static char   said[65536];
    struct rusage usage;
    size_t        len = 0;
    ssize_t       got;
    int           status, ends[2];
    pid_t         pid;

    if (pipe(ends) || (pid = fork()) < 0)
        stop("fork");
    if (pid == 0) {
        if (dup2(ends[1], STDOUT_FILENO) < 0 || dup2(ends[1], STDERR_FILENO) < 0 || close(ends[0]) || close(ends[1]))
            stop("pipe");
        exit(answer(count, words));
    }
    close(ends[1]);
    while (len < sizeof said && (got = read(ends[0], said + len, sizeof said - len)) > 0)
        len += (size_t)got;
    close(ends[0]);
    if (wait4(pid, &status, 0, &usage) != pid)
        stop("wait");
    printf("%d %.3f %zu\n", WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status), seconds_of(&usage),
           len);
    fwrite(said, 1, len, stdout);
    fflush(stdout);
}

int main(void)
{
    char  *line = NULL, *words[WORDS_MAX];
    size_t room = 0;
    int    count;

    while (getline(&line, &room, stdin) > 0) {
        count = 0;
        for (char *rest = line, *word; count < WORDS_MAX && (word = strsep(&rest, "\t\n")) && rest;)
            words[count++] = word;
        answer_apart(count, words);
    }
    free(line);
    return 0;
}
