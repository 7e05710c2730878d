/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.c - checks a job against its voucher, and launches it. The checks are made here and not in the worker,
 * whose event loop must not wait for a network file system. */
#include "kinds/command/run/in_place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/io.h"
#include "common/voucher/voucher.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/spec/in_place.h"

#define CHUNK_BYTES (64UL * 1024)
#define CALL_WORDS 4

/* ---- the checks ---- */

static bool has_signed_line(const struct args *args, const struct voucher *v)
{
    const char *separator = args_text(args, kind_param_find(&run_spec, "separator")), **words;
    size_t      count = 0, at = 0;
    bool        is_valid;

    while (args_next(args, "arg", &at))
        count++;
    words = xcalloc(count + 1, sizeof *words);
    for (at = count = 0; (words[count] = args_next(args, "arg", &at));)
        count++;
    is_valid = seal_is_valid(in_place_seal(args), v, words, separator ? separator : "");
    free(words);
    return is_valid;
}

static bool has_digest(const struct guard_file *file, const char *digest)
{
    struct sha256 *sum = sha256_new();
    char           chunk[CHUNK_BYTES], hex[SHA256_HEX_BYTES];

    if (file->fd < 0)
        sha256_add(sum, file->bytes, file->size);
    for (uint64_t at = 0; file->fd >= 0 && at < file->size; at += CHUNK_BYTES)
        sha256_add(sum, chunk,
                   io_read_at(file->fd, chunk, MIN(file->size - at, CHUNK_BYTES), (int64_t)(file->offset + at)));
    sha256_hex(sum, hex);
    sha256_free(sum);
    return !strcmp(hex, digest);
}

/* phrase is taken. */
static enum err lack(struct task *task, char *phrase)
{
    need_set(&task->report.need, NEED_PLACE, phrase);
    free(phrase);
    return fault_set(&task->why, ERR_PARAM, "to run it in place, this worker lacks %s", task->report.need.value);
}

static enum err read_voucher(struct task *task, const char *root, struct voucher *v)
{
    const char *problem = voucher_read(root, v);

    if (!problem)
        return ERR_OK;
    return lack(task, xprintf("the job's private file in %.200s (%s); without a shared home, give the client and "
                              "the workers one " VOUCHER_ROOT_VARIABLE,
                              root, problem));
}

/* *folder is owned, also after an error. The run starts in this descriptor, whatever happens to the path. */
static enum err open_folder(struct task *task, const struct voucher *v, int *folder)
{
    json_t *here;
    bool    is_same;

    *folder = open(v->folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (*folder < 0)
        return lack(task,
                    xprintf("the client's folder %.200s (%s); work on a shared disk", v->folder, strerror(errno)));
    here = identity_of(*folder);
    is_same = identity_matches(v->identity, here);
    json_decref(here);
    if (!is_same)
        return lack(task,
                    xprintf("the client's folder (%.200s is another folder there); work on a shared disk", v->folder));
    return ERR_OK;
}

/* ---- the run ---- */

static bool is_function(char *const *variables, const char *name)
{
    char *start = xprintf("BASH_FUNC_%s%%%%=", name);

    while (*variables && !starts_with(*variables, start))
        variables++;
    free(start);
    return *variables != NULL;
}

/* As in a shell, the command may be an exported function. */
static char **make_argv(const struct launch *l, const struct args *args, const struct places *places)
{
    static const char *const call[CALL_WORDS] = {"bash", "-c", "\"$@\"", "bash"};
    char                   **argv = sent_argv(args, places);
    size_t                   count = strings_count(argv) + 1;

    if (!is_function(l->in_place->variables, argv[0]))
        return argv;
    argv = xrealloc(argv, (CALL_WORDS + count) * sizeof *argv);
    memmove(argv + CALL_WORDS, argv, count * sizeof *argv);
    for (int i = 0; i < CALL_WORDS; i++)
        argv[i] = xstrdup(call[i]);
    return argv;
}

static enum err launch(struct task *task, const struct guard_file *input, const struct in_place *place)
{
    const struct args *args = task->args;
    struct command     command = {.name = (char *)args_rest(args, "arg"),
                                  .input = sent_mentions(args, SENT_IN) ? INPUT_FILE : INPUT_STDIN,
                                  .output = sent_mentions(args, SENT_OUT) ? OUTPUT_FILE : OUTPUT_STDOUT,
                                  .is_retry = {[EX_TEMPFAIL] = true},
                                  .has_network = true};

    task->checkpoint_files = NULL; /* nobody has signed a checkpoint */
    return launch_run(task, &(struct launch){.command = &command,
                                             .files = input,
                                             .file_count = 1,
                                             .in_place = place,
                                             .may_be_folder = true,
                                             .makes_result_folder = sent_mentions(args, SENT_OUT "/"),
                                             .wants_tar = sent_wants_tar(args),
                                             .argv = make_argv});
}

enum err in_place_run(struct task *task, const struct sent *sent, const struct guard_file *files)
{
    struct voucher v = {0};
    const char    *root = getenv(VOUCHER_ROOT_VARIABLE), *numbers = seal_read(in_place_seal(task->args), v.id);
    int            folder = -1;
    enum err       e;

    if (!task->permit || !root || !numbers || !in_place_is_asked(task->args) || sent->is_folder || sent->count != 1)
        return fault_set(&task->why, ERR_NOT_ALLOWED, "only --in-place of the client can make a job in place");
    e = read_voucher(task, root, &v);
    if (!e && !(has_signed_line(task->args, &v) && has_digest(files, v.input)))
        e = fault_set(
            &task->why, ERR_NOT_ALLOWED,
            "the job's private file does not vouch for this command and input; start it anew with --in-place");
    if (!e)
        e = open_folder(task, &v, &folder);
    if (!e) {
        char **variables = in_place_variables(task, v.variables, v.has_hostname, numbers);
        char  *end_path = voucher_end_path(root, v.id, task->permit->name);

        e = launch(task, files, &(struct in_place){folder, v.umask, v.limits, variables, task->permit, end_path});
        free(end_path);
        strings_free(variables);
    }
    if (folder >= 0)
        close(folder);
    voucher_fini(&v);
    return e;
}
