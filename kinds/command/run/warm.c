/* SPDX-License-Identifier: Apache-2.0 */
/* warm.c - see the header. The executor is one process with one job at a time: its interpreter is known here alone. */
#include "kinds/command/run/warm.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "kinds/command/run/descriptors.h"
#include "kinds/command/run/sandbox.h"
#include "kinds/command/spec/language.h"

#define ORDERS 3        /* the descriptor of the interpreter */
#define READY_MS 120000 /* for its modules, on a machine that is busy */

/* The one that runs; environment NULL: none does. */
static struct {
    struct warm           warm;
    const struct command *environment;
} kept = {{0, -1}, NULL};

/* ---- which programs ------------------------------------------------------------------- */

static const char *last_part(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

/* Whether the program is the environment's interpreter, called in one of the ways that its warm one knows: with a file,
 * or with an option of the row and a text. */
static const struct language *language_of_call(const struct command *environment, char *const *argv)
{
    const char            *interpreter = environment->argv[0], *name = last_part(interpreter);
    const struct language *language = language_of(interpreter);
    size_t                 len = strlen(argv[0]);

    if (!language || !language->warm || !argv[1] || !*argv[1])
        return NULL;
    if (strcmp(argv[0], interpreter) != 0 && (strncmp(name, argv[0], len) != 0 || len < strlen(language->name)))
        return NULL;
    if (*argv[1] != '-')
        return language;
    return strlen(argv[1]) == 2 && strchr(language->options, argv[1][1]) && argv[2] ? language : NULL;
}

/* ---- its life --------------------------------------------------------------------------- */

static void stop(void)
{
    if (kept.environment) {
        kill(kept.warm.pid, SIGKILL);
        while (waitpid(kept.warm.pid, NULL, 0) < 0 && errno == EINTR)
            continue;
        close(kept.warm.orders);
    }
    kept.environment = NULL;
}

static size_t count_of(char *const *list)
{
    size_t count = 0;

    while (list && list[count])
        count++;
    return count;
}

/* Nothing of ours in its environment: its children could read it there. */
static _Noreturn void become_interpreter(const struct command *e, const struct language *language, int orders,
                                         pid_t executor)
{
    size_t   modules = count_of(e->modules), variables = count_of(e->environment);
    char   **argv = xcalloc(modules + 4, sizeof *argv), **envp = xcalloc(variables + 8, sizeof *envp);
    sigset_t none;
    int      null = open("/dev/null", O_RDWR | O_CLOEXEC);

    argv[0] = e->argv[0];
    argv[1] = (char *)language->option;
    argv[2] = (char *)language->warm;
    for (size_t i = 0; i < modules; i++)
        argv[3 + i] = e->modules[i];
    envp[0] = "PATH=/usr/local/bin:/usr/bin:/bin";
    envp[1] = "LANG=C.UTF-8";
    envp[2] = "OPENBLAS_NUM_THREADS=1"; /* a fork has no other thread than its own */
    envp[3] = "OMP_NUM_THREADS=1";
    envp[4] = "HOME=/nonexistent"; /* nothing that the worker's user has installed for himself */
    envp[5] = "MKL_NUM_THREADS=1";
    for (size_t i = 0; i < variables; i++)
        envp[6 + i] = e->environment[i];
    if (sandbox_mode_chosen() == SANDBOX_LANDLOCK)
        envp[6 + variables] = WARM_JOBLIB_PROCESSES "=0";
    setsid();
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != executor || chdir("/"))
        _exit(EXIT_FAILURE);
    for (int i = 1; i < NSIG; i++)
        signal(i, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    orders = fcntl(orders, F_DUPFD_CLOEXEC, ORDERS + 1); /* above those that are set now */
    if (dup2(null, STDIN_FILENO) < 0 || dup2(null, STDOUT_FILENO) < 0 || dup2(null, STDERR_FILENO) < 0 ||
        dup2(orders, ORDERS) < 0 || close_range(ORDERS + 1, ~0U, 0))
        _exit(EXIT_FAILURE);
    execve(argv[0], argv, envp);
    _exit(EXIT_FAILURE);
}

static bool is_ready(int orders)
{
    struct pollfd fd = {.fd = orders, .events = POLLIN};
    char          word[16];
    int           rc;

    do
        rc = poll(&fd, 1, READY_MS);
    while (rc < 0 && errno == EINTR);
    return rc > 0 && recv(orders, word, sizeof word, 0) > 0;
}

static bool start(const struct command *environment, const struct language *language)
{
    pid_t executor = getpid();
    int   pair[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return false;
    kept.warm = (struct warm){sandbox_mode_chosen() == SANDBOX_NAMESPACES ? room_fork_owner() : fork(), pair[0]};
    if (kept.warm.pid == 0)
        become_interpreter(environment, language, pair[1], executor);
    close(pair[1]);
    if (kept.warm.pid < 0) {
        close(pair[0]);
        return false;
    }
    kept.environment = environment;
    if (is_ready(pair[0]))
        return true;
    stop();
    return false;
}

/* Whether it was ended, as by who ended all that descends from the executor. */
static bool has_ended(void) { return waitpid(kept.warm.pid, NULL, WNOHANG) != 0; }

const struct warm *warm_find(const struct command *environment, char *const *argv)
{
    const struct language *language = language_of_call(environment, argv);

    if (!language)
        return NULL;
    if (kept.environment && has_ended()) {
        close(kept.warm.orders);
        kept.environment = NULL;
    }
    if (kept.environment != environment) {
        stop();
        if (!start(environment, language))
            return NULL;
    }
    return &kept.warm;
}

enum err warm_order(const struct warm *w, const char *text, size_t len, const int *fds, int count, struct fault *why)
{
    if (descriptors_send(w->orders, text, len, fds, count))
        return ERR_OK;
    return fault_set(why, ERR_EXECUTOR, "the warm interpreter is gone: %s", strerror(errno));
}
