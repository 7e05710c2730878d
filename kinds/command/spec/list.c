/* SPDX-License-Identifier: Apache-2.0 */
/* list.c - see the header. */
#include "kinds/command/spec/list.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/sys/executable.h"
#include "common/sys/io.h"
#include "common/textfile.h"
#include "kinds/command/spec/entry.h"

#define LIST_MAX (16 << 20) /* bytes */

struct commands {
    enum list_of    what;
    char           *path; /* of the file, for sentences */
    struct command *items;
    size_t          count;
    struct command  builder; /* name NULL: there is none */
};

/* ---- the file ---------------------------------------------------------------------- */

static enum err refuse(const char *path, const char *what, struct fault *why)
{
    return fault_set(why, ERR_CONFIG, "%.160s: %s", path, what);
}

enum err commands_copy(const char *path, int *fd, struct fault *why)
{
    struct buf text = {0};
    int        copy = -1;
    enum err   e = textfile_read(path, LIST_MAX, &text, why);

    if (!e)
        e = textfile_check(&text, path, why);
    if (!e)
        copy = memfd_create("millrace-commands", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (!e && (copy < 0 || io_write(copy, text.data, text.len) < text.len ||
               fcntl(copy, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)))
        e = refuse(path, strerror(errno), why);
    buf_free(&text);
    if (!e)
        *fd = copy;
    else if (copy >= 0)
        close(copy);
    return e;
}

/* ---- what it says ------------------------------------------------------------------- */

struct place {
    int   fd;
    off_t at; /* not the descriptor's own, which others have too */
};

static size_t read_on(void *buffer, size_t len, void *ctx)
{
    struct place *p = ctx;
    ssize_t       got = pread(p->fd, buffer, len, p->at);

    p->at += got > 0 ? got : 0;
    return (size_t)got; /* -1: as the reader of JSON has it */
}

static enum err load(int fd, const char *path, json_t **doc, struct fault *why)
{
    struct place place = {.fd = fd};
    json_error_t error;

    *doc = json_load_callback(read_on, &place, JSON_REJECT_DUPLICATES, &error);
    if (!*doc)
        return fault_set(why, ERR_CONFIG, "%.160s, line %d: %s", path, error.line, error.text);
    if (json_is_object(*doc) && json_object_size(*doc))
        return ERR_OK;
    return refuse(path, "it must be a JSON object with an entry at least", why);
}

static enum err add_entry(struct commands *list, const char *name, const json_t *entry, struct fault *why)
{
    if (!entry_is_builder(list->what, entry))
        return entry_read(list->what, list->path, name, entry, &list->items[list->count++], why);
    if (list->builder.name)
        return fault_set(why, ERR_CONFIG, "%.160s: '%.60s' and '%.60s' both have \"uv\"; list only one builder",
                         list->path, list->builder.name, name);
    return entry_read(list->what, list->path, name, entry, &list->builder, why);
}

enum err commands_read_copy(enum list_of what, int fd, const char *path, struct commands **out, struct fault *why)
{
    struct commands *list = xcalloc(1, sizeof *list);
    json_t          *doc = NULL, *entry;
    const char      *name;
    enum err         e;

    list->what = what;
    list->path = xstrdup(path);
    e = load(fd, path, &doc, why);
    if (e)
        goto out;
    list->items = xcalloc(json_object_size(doc), sizeof *list->items);
    json_object_foreach(doc, name, entry)
    {
        e = add_entry(list, name, entry, why);
        if (e)
            goto out;
    }
    if (!list->count) {
        e = refuse(path, "it lists only a builder; add an environment with an \"interpreter\"", why);
        goto out;
    }
    *out = list;
    list = NULL;
out:
    json_decref(doc);
    commands_free(list);
    return e;
}

enum err commands_read(enum list_of what, const char *path, struct commands **out, struct fault *why)
{
    int      fd = -1;
    enum err e = commands_copy(path, &fd, why);

    if (e)
        return e;
    e = commands_read_copy(what, fd, path, out, why);
    close(fd);
    return e;
}

/* ---- using it --------------------------------------------------------------------------- */

static enum err check_program(const struct commands *list, const struct command *c, const char *title,
                              const char *field, struct fault *why)
{
    struct fault cause;

    if (!executable_check(c->argv[0], &cause))
        return ERR_OK;
    return fault_set(why, ERR_CONFIG, "%.160s: %s '%.60s', %s: the program %s", list->path, title, c->name, field,
                     cause.detail);
}

enum err commands_check_programs(const struct commands *list, struct fault *why)
{
    enum err e = list->builder.name ? check_program(list, &list->builder, "builder", "uv", why) : ERR_OK;

    for (const struct command *c = list->items; !e && c < list->items + list->count; c++)
        e = list->what == LIST_OF_COMMANDS ? check_program(list, c, "command", "argv", why)
                                           : check_program(list, c, "environment", "interpreter", why);
    return e;
}

const struct command *commands_find(const struct commands *list, const char *name)
{
    for (const struct command *c = list->items; c < list->items + list->count; c++)
        if (strcmp(c->name, name) == 0)
            return c;
    return NULL;
}

const struct command *commands_next(const struct commands *list, size_t *at)
{
    return *at < list->count ? &list->items[(*at)++] : NULL;
}

const struct command *commands_builder(const struct commands *list)
{
    return list && list->builder.name ? &list->builder : NULL;
}

static bool is_granted(const char *name, const char *granted)
{
    while (granted && *granted) {
        size_t len = strcspn(granted, ",");

        if (span_is(granted, len, name))
            return true;
        granted += len + (granted[len] == ',');
    }
    return false;
}

bool command_is_for(const struct command *c, struct list_user user)
{
    char **name = c->keys;

    while (name && *name && strcmp(*name, user.key) != 0)
        name++;
    return !name || *name || is_granted(c->name, user.granted);
}

enum err environment_choose(const struct commands *list, const char *name, struct list_user user,
                            const struct command **out, struct fault *why)
{
    const struct command *c = name ? commands_find(list, name) : list->items;

    if (!c)
        return fault_set(why, ERR_PARAM, "there is no environment '%.60s'; GET /environments lists them", name);
    while (!name && c < list->items + list->count && !command_is_for(c, user))
        c++;
    if (c == list->items + list->count)
        return fault_set(why, ERR_NOT_ALLOWED, "the key '%.60s' may use no environment: " HOW_TO_GRANT, user.key,
                         list->items->name);
    if (!command_is_for(c, user))
        return fault_set(why, ERR_NOT_ALLOWED, "the key '%.60s' may not use the environment '%.60s': " HOW_TO_GRANT,
                         user.key, c->name, c->name);
    *out = c;
    return ERR_OK;
}

const struct command_param *command_param_find(const struct command *c, const char *name)
{
    for (const struct command_param *p = c->params; p < c->params + c->param_count; p++)
        if (strcmp(p->name, name) == 0)
            return p;
    return NULL;
}

/* The longest of the leftmost matches is all of it, or none is. The pattern itself stays as it was written: with
 * something put around it, one like "a)|b" would say something else. */
bool command_param_takes(const struct command_param *p, const char *value)
{
    regmatch_t found;

    return regexec(&p->pattern, value, 1, &found, 0) == 0 && found.rm_so == 0 && !value[found.rm_eo];
}

void commands_free(struct commands *list)
{
    if (!list)
        return;
    for (size_t i = 0; i < list->count; i++)
        entry_free(&list->items[i]);
    entry_free(&list->builder);
    free(list->items);
    free(list->path);
    free(list);
}
