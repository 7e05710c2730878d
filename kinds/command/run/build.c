/* SPDX-License-Identifier: Apache-2.0 */
/* build.c - starts the builder's program in a new interpreter of the job's environment. The variables and the memory
 * limit are the builder's. The indexes are in a variable, because all users of a host can read arguments. */
#include "kinds/command/run/build.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "common/buf.h"
#include "common/str.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/run/sandbox/homes.h"
#include "kinds/command/spec/build.h"

#define PROGRAM_FILE "builder.zip"
#define LIST_FILE "list"

/* ccache:disable, since it would not notice a change of the embedded file */
static const unsigned char builder_zip[] = {
#embed "builder.zip" /* from builder/bundle.py */
};

struct build {
    const struct package_limits *limits;
    const struct command        *builder;
    const char                  *interpreter;
    char                        *uv; /* owned; without symlinks, whose targets the sandbox might not show */
};

/* A NULL-terminated list that grows; free `items` with strings_free. */
struct strings {
    char **items;
    size_t count;
};

static void PRINTF_LIKE(2, 3) add(struct strings *s, const char *format, ...)
{
    struct buf text = {0};
    va_list    args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    s->items = (char **)xrealloc((void *)s->items, (s->count + 2) * sizeof *s->items);
    s->items[s->count++] = buf_detach(&text);
    s->items[s->count] = NULL;
}

static void add_all(struct strings *s, char *const *items)
{
    while (items && *items)
        add(s, "%s", *items++);
}

/* The arguments of main in builder/main.py. */
static char **make_argv(const struct launch *l, const struct args *args, const struct places *places)
{
    const struct build *b = l->ctx;
    struct strings      argv = {0};

    add(&argv, "%s", b->interpreter);
    add(&argv, "-IS");
    add(&argv, "%s/" PROGRAM_FILE, places->in);
    add(&argv, "%s", build_format(args));
    add(&argv, "%s/" LIST_FILE, places->in);
    add(&argv, "%s", places->out);
    add(&argv, "%s", b->uv);
    add(&argv, "%llu", (unsigned long long)b->limits->size_max);
    add(&argv, "%llu", (unsigned long long)b->limits->unpacked_max);
    add(&argv, "%llu", (unsigned long long)b->limits->files_max);
    return argv.items;
}

static char **make_variables(const struct command *builder, const struct command *environment)
{
    struct strings variables = {0};
    struct buf     indexes = {0};

    for (char **url = builder->indexes; *url; url++)
        buf_printf(&indexes, " %s", *url);
    for (char **listed = environment->environment; listed && *listed; listed++)
        if (strncmp(*listed, "LD_", strlen("LD_")) == 0) /* the interpreter may need them to start */
            add(&variables, "%s", *listed);
    add_all(&variables, builder->environment);
    add(&variables, "MILLRACE_INDEXES=%s", indexes.data);
    buf_free(&indexes);
    return variables.items;
}

/* The interpreter may need the environment's folders. conda's uv has libraries in ../lib. */
static char **make_folders(const struct build *b, const struct command *environment)
{
    struct strings folders = {0};
    const char    *bin = strstr(b->uv, "/bin/uv");
    char          *library = bin ? xprintf("%.*s/lib", (int)(bin - b->uv), b->uv) : NULL;

    add_all(&folders, environment->folders);
    add_all(&folders, b->builder->folders);
    if (library && !homes_are_within(library))
        add(&folders, "%s", library);
    free(library);
    add(&folders, "%s", b->uv);
    return folders.items;
}

static enum err launch(struct task *task, const struct build *b, const struct command *environment,
                       const struct guard_file *list)
{
    struct guard_file files[] = {*list,
                                 {.name = PROGRAM_FILE, .bytes = builder_zip, .fd = -1, .size = sizeof builder_zip}};
    char            **folders = make_folders(b, environment);
    struct sandbox    sandbox = {.mode = sandbox_mode_chosen(), .interpreter = b->interpreter, .folders = folders};
    struct command    command = {.name = "the builder",
                                 .input = INPUT_DIRECTORY,
                                 .output = OUTPUT_FILE,
                                 .environment = make_variables(b->builder, environment),
                                 .memory_max = b->builder->memory_max,
                                 .is_retry = {[EX_TEMPFAIL] = true},
                                 .has_network = true};
    enum err          e;

    files[0].name = LIST_FILE;
    e = launch_run(task, &(struct launch){.command = &command,
                                          .files = files,
                                          .file_count = sizeof files / sizeof *files,
                                          .sandbox = &sandbox,
                                          .ctx = b,
                                          .argv = make_argv});
    strings_free(command.environment);
    strings_free(folders);
    return e;
}

enum err build_run(struct task *task, const struct command *environment, const struct guard_file *list)
{
    struct build b = {.limits = task->package_limits, .interpreter = environment->argv[0]};
    enum err     e = build_find_builder(task->environments, NULL, &b.builder, &task->why);

    if (e)
        return e;
    b.uv = realpath(b.builder->argv[0], NULL);
    if (!b.uv)
        return fault_set(&task->why, ERR_IO, "the builder's uv, %.200s: %s", b.builder->argv[0], strerror(errno));
    e = launch(task, &b, environment, list);
    free(b.uv);
    if (e == ERR_COMMAND && WIFEXITED(task->status) && WEXITSTATUS(task->status) == EX_CANTCREAT)
        return task->why.err = ERR_DISK_FULL;
    return e;
}
