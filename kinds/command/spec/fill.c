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
        *out = (struct piece){text, len, false};
        *at = text + len;
    } else if (text[1] == text[0]) {
        *out = (struct piece){text, 1, false};
        *at = text + 2;
    } else {
        len = strcspn(text + 1, "{}");
        if (text[0] != '{' || text[1 + len] != '}')
            return -1;
        *out = (struct piece){text + 1, len, true};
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

static bool fill_all(const struct command *c, const struct args *args, const struct places *places, char ***out);

enum err command_refuse_name(const char *name, struct fault *why)
{
    return fault_set(why, ERR_BODY,
                     "the name '%.*s' cannot be quoted where {in} stands in the text of the program; rename the file, "
                     "or pass {in} as an argument of its own",
                     SHOWN_MAX, name);
}

static enum err check_quoting(const struct command *c, const struct args *args, struct fault *why)
{
    char in[NAME_MAX + 2], **argv;
    bool is_quoted;

    snprintf(in, sizeof in, "/%s", c->input == INPUT_FILE ? command_input_name(args) : "");
    is_quoted = fill_all(c, args, &(struct places){in, "/", "/"}, &argv);
    strings_free(argv);
    return is_quoted ? ERR_OK : command_refuse_name(in + 1, why);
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

/* False: a path could not be quoted. *out is owned in either case. */
static bool fill_all(const struct command *c, const struct args *args, const struct places *places, char ***out)
{
    size_t count = strings_count(c->argv);
    bool   is_quoted = true;

    *out = xcalloc(count + 1, sizeof **out);
    for (size_t i = 0; i < count; i++) {
        struct buf   filled = {0};
        struct piece piece;
        const char  *value;

        for (const char *text = c->argv[i]; piece_next(&text, &piece) > 0;)
            if (!piece.is_name)
                buf_append(&filled, piece.start, piece.len);
            else if ((value = value_of(c, args, &piece)))
                buf_text(&filled, value);
            else
                is_quoted &= quote_path(*out, i, &filled, path_of(places, &piece));
        (*out)[i] = buf_detach(&filled);
    }
    return is_quoted;
}

char **command_argv(const struct command *c, const struct args *args, const struct places *places)
{
    char **argv;

    (void)fill_all(c, args, places, &argv); /* command_choose has tried the name */
    return argv;
}
