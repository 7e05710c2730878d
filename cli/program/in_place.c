/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.c - records this process's folder, variables, umask and limits in a voucher. */
#include "cli/program/in_place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "cli/client/job_objects.h"
#include "cli/client/jobs.h"
#include "cli/client/vouchers.h"
#include "cli/interrupt.h"
#include "cli/query.h"
#include "common/str.h"
#include "common/sys/environment.h"
#include "common/sys/io.h"

#define CHUNK_BYTES (64 * 1024)
#define OTHERS_REST_S 60 /* so that many clients at once do not all ask about each other's jobs */
#define SET_ROOT "set " VOUCHER_ROOT_VARIABLE " to an absolute path, here and for the workers"

/* ---- the command line and the process ---- */

static enum outcome check_options(const struct line *line, int first, int collect)
{
    static const char *const own[] = {"env=", "set=", "arg=", "separator="};
    const int   others[] = {first + PROGRAM_WITH, first + PROGRAM_PACKAGES, first + PROGRAM_ENVIRONMENT, collect};
    const char *pair;

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (line_has(line, others[i]))
            return give_up(EXIT_USAGE, "with --in-place, runs use your files and tools where they are; leave out --%s",
                           line->verb->options[others[i]].name);
    for (int at = 0; (pair = line_next(line, first + PROGRAM_PARAM, &at));)
        for (size_t i = 0; i < sizeof own / sizeof *own; i++)
            if (starts_with(pair, own[i]))
                return give_up(EXIT_USAGE, "--in-place takes no --param %s; for a variable, use --set or env NAME={1}",
                               own[i]);
    return EXIT_OK;
}

/* The shell's PWD is preferred: a link such as /data may lead to one disk by another path on each host. */
static enum outcome read_folder(struct voucher *v)
{
    int fd;

    v->folder = get_current_dir_name();
    fd = v->folder ? open(".", O_PATH | O_CLOEXEC) : -1;
    if (fd < 0)
        return give_up(EXIT_LOCAL, "the working directory: %s; change to a folder that exists", strerror(errno));
    v->identity = identity_of(fd);
    close(fd);
    environment_put(&v->variables, xprintf("PWD=%s", v->folder));
    return EXIT_OK;
}

/* Returns those of this process, and those of --set. Owned. */
static char **read_variables(char *const *given)
{
    char **list = xcalloc(strings_count(environ) + strings_count(given) + 1, sizeof *list), **next = list;

    for (char **own = environ; *own; own++)
        if (!starts_with(*own, "MILLRACE_")) /* they may hold the key */
            *next++ = xstrdup(*own);
    for (; *given; given++)
        *next++ = xstrdup(*given);
    environment_merge(list);
    return list;
}

static bool has_own_hostname(char *const *variables)
{
    struct utsname host;

    for (; variables && *variables; variables++)
        if (starts_with(*variables, "HOSTNAME="))
            return !uname(&host) && !strcmp(*variables + strlen("HOSTNAME="), host.nodename);
    return false;
}

enum outcome in_place_read(const struct line *line, int first, int collect, struct sent_program *program,
                           struct in_place *p)
{
    struct voucher *v = &p->voucher;
    struct sha256  *empty = sha256_new();

    program->is_in_place = true;
    sha256_hex(empty, v->input);
    sha256_free(empty);
    v->umask = umask(0);
    umask(v->umask);
    v->limits = ulimits_read();
    v->variables = read_variables(program->variables);
    v->has_hostname = has_own_hostname(v->variables);
    return check_options(line, first, collect) ? EXIT_USAGE : read_folder(v);
}

/* ---- the input ---- */

static enum outcome digest_input(struct in_place *p, int fd, const char *name)
{
    struct sha256 *sum = sha256_new();
    char           chunk[CHUNK_BYTES];
    enum outcome   o = EXIT_OK;

    for (ssize_t got; !o && (got = read(fd, chunk, sizeof chunk));) {
        if (interrupt_count())
            o = EXIT_INTERRUPTED;
        else if (got < 0)
            o = give_up(EXIT_LOCAL, "%s: %s", name, strerror(errno));
        else if (*p->copy && io_write(p->copy_fd, chunk, (size_t)got) < (size_t)got)
            o = give_up(EXIT_LOCAL, SCRATCH_ERROR, strerror(errno));
        else
            sha256_add(sum, chunk, (size_t)got);
    }
    sha256_hex(sum, p->voucher.input);
    sha256_free(sum);
    return o;
}

static enum outcome copy_input(struct in_place *p, int fd, const char **file)
{
    const char *name = *file;

    p->copy_fd = scratch_open();
    if (p->copy_fd < 0)
        return give_up(EXIT_LOCAL, SCRATCH_ERROR, strerror(errno));
    scratch_path(p->copy_fd, p->copy);
    *file = p->copy;
    return digest_input(p, fd, name);
}

enum outcome in_place_take_input(struct in_place *p, const char **file)
{
    struct stat  s;
    int          fd;
    enum outcome o;

    if (is_object(*file))
        return give_up(EXIT_USAGE, "with --in-place the input must be a local file; let the program fetch the object");
    if (!strcmp(*file, "/dev/stdin") && (fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE) == O_WRONLY) /* as under nohup */
        *file = "/dev/null";
    if (!strcmp(*file, "/dev/stdin"))
        return copy_input(p, STDIN_FILENO, file);
    fd = open(*file, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return give_up(EXIT_LOCAL, "%s: %s", *file, strerror(errno));
    o = !fstat(fd, &s) && S_ISREG(s.st_mode) && s.st_size ? digest_input(p, fd, *file) : copy_input(p, fd, file);
    close(fd);
    return o;
}

/* ---- the voucher ---- */

enum outcome in_place_write(struct in_place *p)
{
    struct fault why;

    p->root = voucher_root();
    if (!p->root)
        return give_up(EXIT_LOCAL, "there is no folder for the job's private file; " SET_ROOT);
    if (voucher_write(p->root, &p->voucher, &why))
        return give_up(EXIT_LOCAL, "the job's private file cannot be written: %s; " SET_ROOT, why.detail);
    return EXIT_OK;
}

char *in_place_sign(const struct in_place *p, const char *const *words, const char *separator, const char *numbers)
{
    char *seal = seal_make(&p->voucher, words, separator, numbers), *pair = xprintf(IN_PLACE_SEAL "%s", seal);

    free(seal);
    return pair;
}

void in_place_submitted(struct cli *cli, struct in_place *p, const char *collection, const char *id)
{
    p->is_submitted = true;
    vouchers_note(cli, p->root, p->voucher.id, collection, id);
}

void in_place_check_workers(struct cli *cli, const struct sent_program *program)
{
    struct transfer t;
    const char     *name;
    json_t         *value, *answer;
    bool            varies = false;

    transfer_init(&t, "GET", "/environments");
    json_object_foreach(program->packages.needs, name, value)
    {
        if (strchr(json_string_value(value), '{'))
            varies = true; /* then the runs may be in any pool */
        else
            query_put(&t.path, name, json_string_value(value));
    }
    query_text(&t.path);
    answer = http_do(cli->http, &t) ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    if (answer && !json_object_get(answer, "in_place") && !(varies && json_object_get(answer, "pool")))
        complain("no live worker%s%s runs jobs in place, so they wait; start one with `millrace up --in-place` or "
                 "`millrace join --in-place`",
                 *text_of(answer, "pool") ? " of the pool " : "", text_of(answer, "pool"));
    json_decref(answer);
    transfer_free(&t);
}

void in_place_fini(struct cli *cli, struct in_place *p, enum outcome o)
{
    bool is_known = o != EXIT_AWAY && o != EXIT_INTERRUPTED; /* otherwise a submit may have arrived without an answer */

    if (is_known && p->is_submitted) {
        vouchers_prune_one(cli, p->root, p->voucher.id);
        vouchers_prune(cli, false, OTHERS_REST_S);
    } else if (!p->is_submitted && *p->voucher.id && (is_known || !p->may_have_job)) {
        voucher_remove(p->root, p->voucher.id);
    }
    if (*p->copy)
        close(p->copy_fd);
    voucher_fini(&p->voucher);
    free(p->root);
}
