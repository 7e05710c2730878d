/* SPDX-License-Identifier: Apache-2.0 */
/* fill.c - see the header. */
#include "kinds/command/spec/fill.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/sys/quote.h"
#include "common/sys/unquoted.h"
#include "kinds/command/spec/rows.h"
#include "kinds/unknown.h"

#define SHOWN_MAX 60 /* bytes of a refused value that the detail repeats */
#define INPUT_NAME "input"

int piece_next(const char **at, struct piece *out)
{
    const char *text = *at;
    size_t      len = strcspn(text, "{}");

    if (!*text)
        return 0;
    if (len) {
        *out = (struct piece){.start = text, .len = len};
        *at = text + len;
    } else if (text[1] == text[0]) {
        *out = (struct piece){.start = text, .len = 1};
        *at = text + 2;
    } else {
        len = strcspn(text + 1, "{}");
        if (text[0] != '{' || text[1 + len] != '}')
            return -1;
        *out = (struct piece){.start = text + 1, .len = len, .is_name = true};
        out->is_code = len > strlen(CODE_SUFFIX) && starts_with(text + 1 + len - strlen(CODE_SUFFIX), CODE_SUFFIX);
        out->len -= out->is_code ? strlen(CODE_SUFFIX) : 0;
        *at = text + len + 2;
    }
    return 1;
}

/* ---- choosing --------------------------------------------------------------- */

static enum err check_value(const struct command *c, const struct command_param *p, const char *value,
                            struct fault *why)
{
    if (command_param_takes(p, value))
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "%s of the command %s must match %.80s, not '%.*s'", p->name, c->name, p->text,
                     SHOWN_MAX, value);
}

static enum err refuse_name(const struct command *c, const char *name, struct fault *why)
{
    struct spelling s = spelling_of(name, strlen(name));

    for (const struct command_param *p = c->params; p < c->params + c->param_count; p++)
        spelling_consider(&s, p->name);
    fault_set(why, ERR_PARAM, "the command %s has no parameter '%.*s'", c->name, SHOWN_MAX, name);
    suggest_job_param(&command_spec, &s, why);
    return ERR_PARAM;
}

static enum err check_params(const struct command *c, const struct args *args, struct fault *why)
{
    const struct command_param *p;
    const char                 *name, *value;
    enum err                    e = ERR_OK;

    for (size_t at = 0; !e && args_next_rest(args, &at, &name, &value);) {
        p = command_param_find(c, name);
        e = p ? check_value(c, p, value, why) : refuse_name(c, name, why);
    }
    for (p = c->params; !e && p < c->params + c->param_count; p++)
        if (!p->fallback && !args_rest(args, p->name))
            e = fault_set(why, ERR_PARAM, "%s is missing: the command %s takes one that matches %.80s", p->name,
                          c->name, p->text);
    return e;
}

/* A program may look into its folder and pass on what it finds: nothing that leads elsewhere, or looks like an option.
 */
enum err command_check_name(const char *name, struct fault *why)
{
    if (*name && strlen(name) < 256 && *name != '-' && !strchr(name, '/') && strcmp(name, ".") != 0 &&
        strcmp(name, "..") != 0)
        return ERR_OK;
    return fault_set(why, ERR_PARAM,
                     "name must be that of a file, without a slash and not beginning with a dash, "
                     "not '%.*s'",
                     SHOWN_MAX, name);
}

static enum err check_quoting(const struct command *c, const struct args *args, struct fault *why);

enum err command_refuse_name(const char *name, struct fault *why)
{
    return fault_set(why, ERR_BODY,
                     "the name '%.*s' cannot be quoted where {in} stands in the text of the program; rename the file, "
                     "or pass {in} as an argument of its own",
                     SHOWN_MAX, name);
}

enum err command_choose(const struct commands *list, const struct args *args, const struct command **out,
                        struct fault *why)
{
    const char           *name = args_text(args, ROW_COMMAND);
    const struct command *c;
    enum err              e;

    if (!list)
        return fault_set(why, ERR_PARAM, "no commands are listed here: MILLRACE_COMMANDS_FILE is not set");
    c = commands_find(list, name);
    if (!c)
        return fault_set(why, ERR_PARAM, "there is no command '%.*s'", SHOWN_MAX, name);
    e = command_check_name(command_input_name(args), why);
    if (!e)
        e = check_params(c, args, why);
    if (!e)
        e = check_quoting(c, args, why);
    if (!e)
        *out = c;
    return e;
}

const char *command_input_name(const struct args *args)
{
    const char *name = args_text(args, ROW_NAME);

    return name ? name : INPUT_NAME;
}

/* ---- filling ---------------------------------------------------------------- */

static bool is_called(const struct piece *p, const char *name) { return p->is_name && span_is(p->start, p->len, name); }

/* The value of the parameter that the placeholder names; NULL: it names a path. */
static const char *value_of(const struct command *c, const struct args *args, const struct piece *piece)
{
    for (const struct command_param *p = c->params; p < c->params + c->param_count; p++)
        if (is_called(piece, p->name))
            return args_rest(args, p->name) ? args_rest(args, p->name) : p->fallback;
    return NULL;
}

static const char *path_of(const struct places *places, const struct piece *piece)
{
    if (is_called(piece, PLACEHOLDER_IN))
        return places->in;
    return is_called(piece, PLACEHOLDER_OUT) ? places->out : places->state;
}

/* rest: what follows the piece in its argument. */
static enum err fill_piece(const struct command *c, const struct args *args, const struct places *places,
                           const struct piece *piece, const char *rest, char *const *argv, struct buf *filled,
                           struct fault *why)
{
    const char *value = value_of(c, args, piece);

    if (!piece->is_name)
        buf_append(filled, piece->start, piece->len);
    else if (piece->is_code)
        buf_text(filled, value);
    else if (!value && !quote_path(argv, strings_count(argv), filled, path_of(places, piece)))
        return command_refuse_name(command_input_name(args), why);
    else if (value && !quote_value(argv, strings_count(argv), filled, value, rest))
        return fault_set(why, ERR_PARAM,
                         "the value '%.*s' cannot be quoted where {%.*s} stands in the command %s; the operator can "
                         "pass it as an argument of its own, or write {%.*s" CODE_SUFFIX "} if it is code",
                         SHOWN_MAX, value, (int)piece->len, piece->start, c->name, (int)piece->len, piece->start);
    return ERR_OK;
}

/* *out is owned and complete, also after an error. why may be NULL. */
static enum err fill_all(const struct command *c, const struct args *args, const struct places *places, char ***out,
                         struct fault *why)
{
    size_t   count = strings_count(c->argv);
    enum err e = ERR_OK;

    *out = xcalloc(count + 1, sizeof **out);
    for (size_t i = 0; i < count; i++) {
        struct buf   filled = {0};
        struct piece piece;

        for (const char *text = c->argv[i]; piece_next(&text, &piece) > 0;) {
            enum err found = fill_piece(c, args, places, &piece, text, *out, &filled, e ? NULL : why);

            e = e ? e : found;
        }
        (*out)[i] = buf_detach(&filled);
    }
    return e;
}

/* Checks each value, and the input's name, at its place in argument `at`. argv: filled. */
static enum err check_unquoted(const struct command *c, const struct args *args, char *const *argv, size_t at,
                               size_t *work, struct fault *why)
{
    struct buf   own = {0};
    struct piece piece;
    enum err     e = ERR_OK;

    for (const char *rest = c->argv[at]; !e && piece_next(&rest, &piece) > 0;) {
        const char *value = value_of(c, args, &piece);
        char       *before = xmemdup(own.len ? own.data : "", own.len), *name = xmemdup(piece.start, piece.len);

        if (value && !piece.is_code)
            e = unquoted_check(&(struct unquoted_site){argv, at, before, rest, name, false, false, work}, value, why);
        else if (is_called(&piece, PLACEHOLDER_IN) && c->input == INPUT_FILE)
            e = unquoted_check(&(struct unquoted_site){argv, at, before, rest, NULL, true, false, work},
                               command_input_name(args), why);
        buf_text(&own, piece.is_code ? value : piece.is_name ? "x" : name);
        free(before);
        free(name);
    }
    buf_free(&own);
    return e;
}

static enum err check_quoting(const struct command *c, const struct args *args, struct fault *why)
{
    char     in[NAME_MAX + 2], **argv;
    size_t   work = 0;
    enum err e;

    snprintf(in, sizeof in, "/%s", c->input == INPUT_FILE ? command_input_name(args) : "");
    e = fill_all(c, args, &(struct places){in, "/", "/"}, &argv, why);
    for (size_t at = 0; !e && argv[at]; at++)
        e = check_unquoted(c, args, argv, at, &work, why);
    strings_free(argv);
    return e;
}

char **command_argv(const struct command *c, const struct args *args, const struct places *places)
{
    char **argv;

    (void)fill_all(c, args, places, &argv, NULL); /* command_choose has tried the name and the values */
    return argv;
}
