/* SPDX-License-Identifier: Apache-2.0 */
/* outputs.c - chooses the extension of an output, and makes its name safe as a path. */
#include "cli/map/core/outputs.h"

#include <stdlib.h>
#include <string.h>

#include "cli/map/core/choice.h"
#include "cli/map/core/names.h"
#include "common/job/object.h"

#define OUT "{out}"
#define WORD_ENDS " \t\n\"';&|)<>,"
#define TYPE_TAR "application/x-tar"

/* Takes the paths that begin with {out} and have a known extension. *path is owned: the first of them. */
static void read_argument(const char *argument, char **path, const char **type)
{
    for (const char *at = strstr(argument, OUT); at; at = strstr(at + 1, OUT)) {
        char       *word = xmemdup(at, strcspn(at, WORD_ENDS));
        const char *found = names_type_of_file(word);

        if (*found && *path && strcmp(word, *path) != 0)
            *type = TYPE_TAR;
        if (*found && !*path) {
            *type = found;
            *path = xstrdup(word);
        }
        free(word);
    }
}

/* What the arguments of a program tell: "{out}.png", "{out}/fit.csv", or a tar for several such files. */
static const char *program_type(const char *target)
{
    char       *form = target_value(target, "output", 0);
    char       *path = NULL;
    char       *argument;
    const char *type = "";

    for (int i = 0; (argument = target_value(target, "arg", i)); i++) {
        read_argument(argument, &path, &type);
        free(argument);
    }
    if (form && strcmp(form, "tar") == 0)
        type = TYPE_TAR;
    free(form);
    free(path);
    return type;
}

static const char *expected_type(const char *target, const char *name)
{
    const char *type = target_result_type(target);

    if (target_is_of_kind(target, "run"))
        return program_type(target);
    if (!*type && target_has_pictures(target) && strcmp(names_type_of_file(name), "image/gif") == 0)
        return "image/png";
    return type;
}

/* An object is the raw result, which for these kinds is not the JSON that a folder gets. */
static const char *raw_extension(const char *target)
{
    if (target_is_of_kind(target, "hash"))
        return "bin";
    return target_is_of_kind(target, "matrix") ? "npy" : "";
}

static void put_escaped(const char *name, struct buf *out)
{
    for (const char *part = name;; part++) {
        size_t len = strcspn(part, "/");
        size_t marks = strspn(part, "%");
        size_t dots = strspn(part + marks, ".");

        buf_printf(out, "%s%.*s", dots <= 2 && marks + dots == len ? "%" : "", (int)len + (part[len] == '/'), part);
        part += len;
        if (!*part)
            return;
    }
}

void outputs_name(const struct state *st, const struct plan *p, size_t index, const char *type, struct buf *out)
{
    const char *name = plan_name(p, index);
    char        given[CHOICE_EXTENSION_BYTES];
    const char *extension = "";
    struct buf  plain = {0};

    if (object_has_scheme(st->output))
        extension = choice_extension(st->choice, given) ? given : raw_extension(st->target);
    if (*extension)
        names_output_as(name, plan_base(p, index), extension, &plain);
    else
        names_output(name, plan_base(p, index), type ? type : expected_type(st->target, name), &plain);
    if (object_has_scheme(st->dataset))
        put_escaped(plain.data, out);
    else
        buf_printf(out, "%s", plain.data);
    buf_free(&plain);
}

void outputs_address(const struct state *st, const struct plan *p, size_t index, struct buf *out)
{
    buf_printf(out, "%s/", st->output);
    outputs_name(st, p, index, NULL, out);
}
