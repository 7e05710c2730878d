/* SPDX-License-Identifier: Apache-2.0 */
/* hint.c - a table of output patterns and their hints. The first matching row wins. */
#include "kinds/command/run/output/hint.h"

#include <regex.h>
#include <stddef.h>

#define DENIED "(Permission denied|permission denied|PermissionError|AccessDenied|EACCES)"
#define MISSING "(No such file|no such file|NoSuchFile|FileNotFound|ENOENT)"
/* Matches an error and the start of a path on one line, in either order. tail.h joins lines with " | ". */
#define ABOUT(error, path) error "[^|]*[ '\"(]" path "|(^|[ '\"(])" path "[^|]*" error
/* Folders that a job does not see; then its own home, which is empty apart from in, out, tmp, state and work. */
#define ELSEWHERE                                                                                                      \
    "(/(etc|opt|srv|var|home|root|mnt|media|data|scratch|nfs|gpfs|lustre|Users|Volumes)/|~/|\\.\\./|"                  \
    "(/job|/[^ ]*/millrace-run-[^/ ]*)/([^iotsw]|i[^n]|o[^u]|t[^m]|s[^t]|w[^o]))"

enum when { SENT, NO_UNIX_SOCKETS, NO_NETWORK, LANDLOCK, PROXIED, UNPROXIED, DATA };

static const struct {
    enum when   when;
    const char *pattern, *text;
} rows[] = {
    {UNPROXIED, "SemLock.*" DENIED "|shm_open.*" DENIED,
     "this worker cannot give jobs a /dev/shm, which the pools and locks of multiprocessing need. "
     "concurrent.futures.ThreadPoolExecutor, os.fork and subprocess work"},
    {NO_UNIX_SOCKETS, "forkserver\\.py.*" DENIED,
     "the start method forkserver needs a socket, which jobs may not open. Use multiprocessing.get_context(\"fork\")"},
    {NO_UNIX_SOCKETS, "multiprocessing/managers\\.py.*(EOFError|" DENIED ")",
     "multiprocessing.Manager needs a socket, which jobs may not open. Pool, Queue, Value and Array work"},
    {NO_NETWORK, "socket.*" DENIED "|name resolution|Could not resolve|UnknownHost|EAI_AGAIN",
     "jobs have no network, unless the operator sets \"network\": true"},
    {LANDLOCK, ABOUT(DENIED, "/(tmp|dev/shm)/[^/|]*( |'|:|$)"),
     "/tmp and /dev/shm are closed on this worker (Landlock). Use $TMPDIR"},
    {LANDLOCK, ABOUT(DENIED, "/proc/") "|psutil\\.AccessDenied|uv_resident_set_memory|mount -t proc",
     "the processes in /proc are closed on this worker (Landlock). Workers with namespaces show a job its own"},
    {UNPROXIED, "\\./[^ ]*: Permission denied",
     "chmod has no effect on this worker, so a job cannot make a file executable. Send the finished program"},
    {PROXIED, "Interrupted system call",
     "on this worker (Landlock) a signal can interrupt unlink, link, chmod and the like. Install the handler with "
     "SA_RESTART; in Python, signal.siginterrupt(number, False)"},
    {SENT, "out of pty devices|openpty|/dev/ptmx|/dev/tty", "a job has no terminal and cannot make one. Use pipes"},
    {SENT, ABOUT("(" DENIED "|" MISSING ")", ELSEWHERE),
     "a job sees only the system's programs and its own files. Send a file with --with, or have the operator add its "
     "folder to \"folders\" of the environment"},
    {DATA, DENIED "|[Rr]ead-only file|readonly database|resource busy|not permitted|cross-device|other links? --",
     "large sent files, and their folders of over 1,000 entries, are read-only. List earlier results in "
     ".gitignore, write elsewhere, or change a copy: cat FILE > COPY"},
};

static bool applies(enum when when, struct hint_facts facts)
{
    switch (when) {
    case SENT:
        return facts.is_sent;
    case NO_UNIX_SOCKETS:
        return !facts.has_network || facts.has_landlock;
    case NO_NETWORK:
        return !facts.has_network;
    case LANDLOCK:
        return facts.has_landlock;
    case DATA:
        return facts.has_data;
    case PROXIED:
        return facts.has_proxy;
    case UNPROXIED:
        return facts.has_landlock && !facts.has_proxy;
    }
    return false;
}

static bool matches(const char *pattern, const char *text)
{
    regex_t compiled;
    bool    is_match;

    if (regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB))
        return false;
    is_match = regexec(&compiled, text, 0, NULL, 0) == 0;
    regfree(&compiled);
    return is_match;
}

const char *hint_for(const char *output, struct hint_facts facts)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (applies(rows[i].when, facts) && matches(rows[i].pattern, output))
            return rows[i].text;
    return NULL;
}
