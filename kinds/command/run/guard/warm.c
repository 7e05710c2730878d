/* SPDX-License-Identifier: Apache-2.0 */
/* warm.c - starts and stops the warm interpreter. An executor runs one job at a time, so the state is a static. */
#include "kinds/command/run/guard/warm.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/sys/compat.h"
#include "common/sys/environment.h"
#include "common/sys/reap.h"
#include "kinds/command/run/sandbox/descriptors.h"
#include "kinds/command/run/sandbox/sandbox.h"
#include "kinds/command/spec/language.h"

#define REQUEST_FD 3    /* the socket's number in the interpreter */
#define READY_MS 120000 /* time to import the modules on a busy machine */

/* The running interpreter; environment is NULL if there is none. */
static struct {
    struct warm           warm;
    const struct command *environment;
} current;

/* Returns the language if argv calls the environment's interpreter in a way that the warm one supports: with a file, or
 * with one of language->options and its value. Otherwise returns NULL. */
static const struct language *language_of_call(const struct command *environment, char *const *argv)
{
    const char            *interpreter = environment->argv[0], *name = basename(interpreter);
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

static void stop(void)
{
    if (current.environment) {
        kill(current.warm.pid, SIGKILL);
        reap_child(current.warm.pid, NULL);
        close(current.warm.socket);
    }
    current.environment = NULL;
}

/* The interpreter inherits only the GPUs of the executor's variables, because its forks could read the others. */
static _Noreturn void become_interpreter(const struct command *e, const struct language *language, int socket,
                                         pid_t executor)
{
    size_t   variables = strings_count(e->environment);
    char   **argv = language_arguments(e, language->warm, e->modules), **envp = xcalloc(variables + 8, sizeof *envp);
    char    *gpus = environment_gpus(e->environment);
    sigset_t none;
    int      null = open("/dev/null", O_RDWR | O_CLOEXEC);

    envp[0] = "PATH=/usr/local/bin:/usr/bin:/bin";
    envp[1] = "LANG=C.UTF-8";
    envp[2] = "OPENBLAS_NUM_THREADS=1"; /* threads do not survive a fork */
    envp[3] = "OMP_NUM_THREADS=1";
    envp[4] = "HOME=/nonexistent"; /* hides the packages that the worker's user has installed */
    envp[5] = "MKL_NUM_THREADS=1";
    for (size_t i = 0; i < variables; i++)
        envp[6 + i] = xstrdup(e->environment[i]);
    if (sandbox_mode_chosen() == SANDBOX_LANDLOCK)
        envp[6 + variables] = WARM_JOBLIB_PROCESSES "=0";
    if (gpus) /* a module may read it on import */
        environment_put(&envp, gpus);
    setsid();
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != executor || chdir("/"))
        _exit(EXIT_FAILURE);
    for (int i = 1; i < NSIG; i++)
        signal(i, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    socket = fcntl(socket, F_DUPFD_CLOEXEC, REQUEST_FD + 1); /* out of the way of the dup2 calls */
    if (dup2(null, STDIN_FILENO) < 0 || dup2(null, STDOUT_FILENO) < 0 || dup2(null, STDERR_FILENO) < 0 ||
        dup2(socket, REQUEST_FD) < 0)
        _exit(EXIT_FAILURE);
    compat_close_range(REQUEST_FD + 1, ~0U);
    execve(argv[0], argv, envp);
    _exit(EXIT_FAILURE);
}

/* The interpreter sends each path that it depends on, and then a word. */
static bool await_ready(struct warm *w)
{
    struct pollfd fd = {.fd = w->socket, .events = POLLIN};
    char          text[PATH_MAX];

    for (;;) {
        int     rc = poll(&fd, 1, READY_MS);
        ssize_t len = rc > 0 ? recv(w->socket, text, sizeof text - 1, 0) : rc;

        if (len < 0 && errno == EINTR)
            continue;
        if (len <= 0 || *text != '/')
            return len > 0;
        text[len] = '\0';
        installed_add(&w->installed, text);
    }
}

static bool start(const struct command *environment, const struct language *language)
{
    pid_t executor = getpid();
    int   pair[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return false;
    installed_begin(&current.warm.installed);
    current.warm.socket = pair[0];
    current.warm.pid = sandbox_mode_chosen() == SANDBOX_NAMESPACES ? sandbox_fork_owner() : fork();
    if (current.warm.pid == 0)
        become_interpreter(environment, language, pair[1], executor);
    close(pair[1]);
    if (current.warm.pid < 0) {
        close(pair[0]);
        return false;
    }
    current.environment = environment;
    if (await_ready(&current.warm))
        return true;
    stop();
    return false;
}

/* The interpreter may have been killed, for example together with all of the executor's descendants. */
static bool has_ended(void) { return waitpid(current.warm.pid, NULL, WNOHANG) != 0; }

const struct warm *warm_find(const struct command *environment, char *const *argv)
{
    const struct language *language = language_of_call(environment, argv);

    if (!language)
        return NULL;
    if (current.environment && has_ended()) {
        close(current.warm.socket);
        current.environment = NULL;
    }
    if (current.environment != environment || installed_has_changed(&current.warm.installed)) {
        stop();
        if (!start(environment, language))
            return NULL;
    }
    return &current.warm;
}

enum err warm_request(const struct warm *w, const char *text, size_t len, const int *fds, int count, struct fault *why)
{
    if (descriptors_send(w->socket, text, len, fds, count))
        return ERR_OK;
    return fault_set(why, ERR_EXECUTOR, "the warm interpreter is gone: %s", strerror(errno));
}
