/* SPDX-License-Identifier: Apache-2.0 */
/* millrace-exec-command - runs the programs that the operator has listed, and those that clients send.
 *
 * Its jail is another than that of the programs that compute: it has to make folders and processes, and what it may not
 * do, its children could not either. So there is no filter here. It holds no socket but the one to its worker, gains no
 * privilege from any file, leaves no core, cannot be looked into by others of this user, and dies with the worker.
 * Untrusted bytes pass through it uninterpreted; the programs that do interpret them stand behind walls of their own,
 * each run anew (kinds/command/run/sandbox/walls.h), in a tree of processes that ends with the run
 * (kinds/command/run/guard/guard.h).
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/sys/proctree.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/command/spec/list.h"
#include "kinds/command/run/guard/tree.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/run/sandbox/installation.h"
#include "kinds/command/run/sandbox/sandbox.h"
#include "worker/executor/serve.h"

#define NAME "millrace-exec-command"

static const char help[] =
    "The worker hands it the list of commands that MILLRACE_COMMANDS_FILE named; private folders are made\n"
    "below TMPDIR. --readable [INTERPRETER..] prints the paths that sent programs can read, each ended by NUL.\n";

task_run *const task_runs[KIND_COUNT] = {[KIND_ID_command] = command_run, [KIND_ID_run] = run_run};

/* The hard limit stays, so that a run in place may ask for core files. All other programs lose it (walls_limits). */
static bool disable_core_files(void)
{
    struct rlimit core;

    return !getrlimit(RLIMIT_CORE, &core) && !setrlimit(RLIMIT_CORE, &(struct rlimit){0, core.rlim_max});
}

static void enter_jail(void)
{
    if (!disable_core_files() || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_DUMPABLE, 0))
        serve_die(NAME, "jail", strerror(errno));
    signal(SIGIO, SIG_IGN); /* the one signal that a program may still send us, as the owner of a pipe */
    tree_adopt();
}

/* `millrace up` and `join` check that their secrets are outside these paths. */
static int print_readable(char **interpreters)
{
    for (const char *const *path = sandbox_system(); *path; path++)
        printf("%s%c", *path, '\0');
    for (; *interpreters; interpreters++) {
        char **paths = installation_paths(*interpreters);

        for (char **path = paths; path && *path; path++)
            printf("%s%c", *path, '\0');
        strings_free(paths);
    }
    return fflush(stdout) != 0;
}

int main(int argc, char **argv)
{
    static const char *const names[LISTS] = {"commands", "environments"};
    struct commands         *list;
    struct server            x;
    struct fault             why;

    if (argc > 1 && strcmp(argv[1], "--readable") == 0)
        return print_readable(argv + 2);
    serve_arguments(argc, argv, NAME, help);
    serve_greet(&x, NAME);
    enter_jail();
    for (int i = 0; i < LISTS; i++) {
        if (x.lists[i] < 0)
            continue;
        if (commands_read_copy((enum list_of)i, x.lists[i], "the list from the worker", &list, &why))
            serve_die(NAME, names[i], why.detail);
        close(x.lists[i]);
        x.listed[i] = list;
    }
    if (proctree_is_hidden(getppid())) /* then we are hidden from it too: neither is dumpable */
        memory_publish_usage_to(&x.shared->own_usage);
    x.keeper = &kept_keeper;
    x.expire = launch_expire;
    if (x.hello.sweeps)
        folder_sweep();
    serve_jobs(&x, "");
}
