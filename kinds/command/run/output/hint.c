/* SPDX-License-Identifier: Apache-2.0 */
/* hint.c - a table of output patterns and their hints. The first matching row wins. */
#include "kinds/command/run/output/hint.h"

#include <regex.h>
#include <stdio.h>
#include <string.h>

#define DENIED "(Permission denied|permission denied|PermissionError|AccessDenied|EACCES)"
#define MISSING "(No such file|no such file|NoSuchFile|FileNotFound|ENOENT)"
#define BEFORE_PATH "([ '\"(]|\u2018)" /* the last is the quote of GNU tools */
/* Matches an error and the start of a path on one line, in either order. tail.h joins lines with " | ". */
#define ABOUT(error, path) error "[^|]*" BEFORE_PATH path "|(^|" BEFORE_PATH ")" path "[^|]*" error
/* Folders that a job does not see; then its own home, which is empty apart from in, out, tmp, state and work. */
#define ELSEWHERE                                                                                                      \
    "(/(etc|opt|srv|var|home|root|mnt|media|data|scratch|nfs|gpfs|lustre|Users|Volumes)/|~/|\\.\\./|"                  \
    "(/job|/[^ ]*/millrace-run-[^/ ]*)/([^iotsw]|i[^n]|o[^u]|t[^m]|s[^t]|w[^o]))"
#define BELOW_TMP "/(tmp|dev/shm)/([^m]|m[^i]|mi[^l])" /* but not in the private folder, millrace-run-* */
#define READ_ONLY "[Rr]ead-only file system"
/* Also in the words of Open MPI, R and node. */
#define NO_SOCKET "[Ss]ocket.*" DENIED "|socket\\(\\) failed with errno=13|server socket failed|(listen|connect) EACCES"
/* Of libpq, MySQL's clients, requests, urllib and httpx. */
#define NO_SERVER                                                                                                      \
    "connection is bad|connection to server|Can't connect to|Failed to establish|urlopen error|ConnectError"

#define CLOSED_TMP                                                                                                     \
    "/tmp and /dev/shm are closed on this worker (Landlock). Use $TMPDIR for scratch files, and relative paths for "   \
    "results"
#define OWN_FILES                                                                                                      \
    "a job sees only its own and the system's files. For input use --with or the environment's \"folders\"; for "      \
    "output, relative paths or `up --folder`"

enum {
    IN_PLACE = 1, /* a run in place has no such limit */
    ANY_END = 2   /* scripts go on after this error, and may end with status 0 */
};

enum when { COPIED, SENT, NO_UNIX_SOCKETS, NO_NETWORK, LANDLOCK, PROXIED, UNPROXIED, DATA };

static const struct {
    enum when   when;
    unsigned    flags;
    const char *pattern, *text;
} rows[] = {
    {UNPROXIED, 0, "SemLock.*" DENIED "|shm_open.*" DENIED,
     "this worker cannot give jobs a /dev/shm, which the pools and locks of multiprocessing need. "
     "concurrent.futures.ThreadPoolExecutor, os.fork and subprocess work"},
    {NO_UNIX_SOCKETS, IN_PLACE | ANY_END, "forkserver\\.py.*" DENIED,
     "the start method forkserver needs a socket, which jobs may not open. Use multiprocessing.get_context(\"fork\")"},
    {NO_UNIX_SOCKETS, IN_PLACE | ANY_END, "multiprocessing/managers\\.py.*(EOFError|" DENIED ")",
     "multiprocessing.Manager needs a socket, which jobs may not open. Pool, Queue, Value and Array work"},
    {NO_NETWORK, IN_PLACE | ANY_END, NO_SOCKET "|name resolution|Could not resolve|UnknownHost|EAI_AGAIN|" NO_SERVER,
     "jobs have no network, not even loopback, without `up --network` or the environment's \"network\": true"},
    {LANDLOCK, IN_PLACE | ANY_END, ABOUT(DENIED, "/(tmp|dev/shm)/[^/|]*( |'|:|$)"), CLOSED_TMP},
    {LANDLOCK, IN_PLACE, ABOUT(DENIED, "/proc/") "|psutil\\.AccessDenied|uv_resident_set_memory|mount -t proc",
     "the processes in /proc are closed on this worker (Landlock). Workers with namespaces show a job its own"},
    {UNPROXIED, IN_PLACE, "\\./[^ ]*: Permission denied",
     "chmod has no effect on this worker, so a job cannot make a file executable. Send the finished program"},
    {PROXIED, 0, "Interrupted system call",
     "on this worker (Landlock) a signal can interrupt unlink, link, chmod and the like. Install the handler with "
     "SA_RESTART; in Python, signal.siginterrupt(number, False)"},
    {SENT, 0, "out of pty devices|openpty|/dev/ptmx|/dev/tty", "a job has no terminal and cannot make one. Use pipes"},
    {SENT, IN_PLACE, ABOUT("(" DENIED "|" MISSING "|" READ_ONLY ")", ELSEWHERE), OWN_FILES},
    {DATA, 0, DENIED "|[Rr]ead-only file|readonly database|resource busy|not permitted|cross-device|other links? --",
     "large sent files, and their folders of over 1,000 entries, are read-only. List earlier results in "
     ".gitignore, write elsewhere, or change a copy: cat FILE > COPY"},
    {LANDLOCK, IN_PLACE | ANY_END, ABOUT(DENIED, BELOW_TMP), CLOSED_TMP},
    {SENT, IN_PLACE, READ_ONLY, OWN_FILES},
    {COPIED, IN_PLACE, "(: command not found|[0-9]: [^ /]+: not found)$|there is no package called",
     "a job lacks your PATH, modules, shell functions and home. Install it on the workers"},
};

static bool applies(enum when when, struct hint_facts facts)
{
    switch (when) {
    case COPIED:
        return facts.could_be_in_place;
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

bool hint_for(const char *output, struct hint_facts facts, char out[HINT_BYTES])
{
    /* Compiling the patterns would slow down each short job that writes to standard error. */
    if (facts.has_completed && !strstr(output, "denied") && !strstr(output, "socket") && !strstr(output, "resol"))
        return false;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if ((!facts.has_completed || rows[i].flags & ANY_END) && applies(rows[i].when, facts) &&
            matches(rows[i].pattern, output)) {
            snprintf(out, HINT_BYTES, "%s%s", rows[i].text,
                     facts.could_be_in_place && rows[i].flags & IN_PLACE ? ". Or use run or sweep --in-place" : "");
            return true;
        }
    return false;
}
