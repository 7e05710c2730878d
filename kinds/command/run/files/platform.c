/* SPDX-License-Identifier: Apache-2.0 */
/* platform.c - runs the language's probe, the same that a worker runs for GET /environments. */
#include "kinds/command/run/files/platform.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/sys/reap.h"
#include "common/textfile.h"
#include "kinds/command/spec/language.h"

/* Returns the probe's answer (owned), or NULL. */
static json_t *run_probe(const struct command *environment, struct installed *installed)
{
    struct probe_call call;
    struct buf        output = {0};
    json_t           *doc;
    int               ends[2];
    pid_t             pid;

    if (pipe2(ends, O_CLOEXEC))
        return NULL;
    call = language_probe_call(environment, NULL);
    pid = fork(); /* posix_spawn can change the folder only since glibc 2.29 */
    if (pid == 0) {
        if (dup2(ends[1], STDOUT_FILENO) >= 0 && chdir(call.folder) == 0)
            execve(call.argv[0], call.argv, call.envp);
        _exit(EXIT_FAILURE);
    }
    language_probe_fini(&call);
    close(ends[1]);
    (void)read_to_end(ends[0], PROBE_OUTPUT_MAX, &output);
    close(ends[0]);
    reap_child(pid, NULL);
    doc = language_probe_read(&output, installed);
    buf_free(&output);
    return doc;
}

enum err platform_probe(const struct command *environment, struct platform *out, struct fault *why)
{
    const char *interpreter = environment->argv[0], *executable, *abi, *glibc;
    json_t     *doc = run_probe(environment, NULL);
    bool        is_read = doc &&
                   json_unpack(doc, "{s:s, s:{s:s, s:s}}", "executable", &executable, "platform", "abi", &abi, "glibc",
                               &glibc) == 0 &&
                   realpath(executable, out->executable);

    if (is_read) {
        snprintf(out->abi, sizeof out->abi, "%s", abi);
        snprintf(out->glibc, sizeof out->glibc, "%s", glibc);
    }
    json_decref(doc);
    return is_read ? ERR_OK
                   : fault_set(why, ERR_IO, "the interpreter %.200s does not start on this worker", interpreter);
}

void platform_add_installed(const struct command *environment, struct installed *installed)
{
    if (language_of(environment->argv[0]))
        json_decref(run_probe(environment, installed));
}
