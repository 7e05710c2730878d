/* SPDX-License-Identifier: Apache-2.0 */
/* list.h - what an operator lets clients run: the programs of MILLRACE_COMMANDS_FILE, and in MILLRACE_ENVIRONMENTS_FILE
 * that in which programs run that clients send.
 *
 * One JSON object, an entry each: {"NAME": {"argv": [..], ..}} or {"NAME": {"interpreter": .., ..}}.
 * docs/reference/environments.md has every field. The file is read and checked as a whole when a program starts; whatever it
 * says that is not understood is refused then, with file, entry and field, so that no job meets a mistake in it. Who
 * runs the programs starts later, and again and again, and is given a copy of what was checked: the file may be another
 * by then.
 */
#ifndef MILLRACE_COMMAND_LIST_H
#define MILLRACE_COMMAND_LIST_H

#include <regex.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "kinds/kind.h"

enum command_input { INPUT_STDIN, INPUT_FILE, INPUT_DIRECTORY, INPUT_NONE };
enum command_output { OUTPUT_STDOUT, OUTPUT_FILE, OUTPUT_DIRECTORY };

/* What a client may choose. */
struct command_param {
    char   *name;
    char   *text; /* of the pattern, for people */
    regex_t pattern;
    char   *fallback; /* matches; NULL: the client must give a value */
};

#define EXIT_CODES 256

enum list_of { LIST_OF_COMMANDS, LIST_OF_ENVIRONMENTS, LISTS };

/* Of an environment argv is its interpreter alone; input, output, type and parameters come with each job. Of the
 * builder it is uv alone. */
struct command {
    char              *name;
    char             **argv; /* NULL behind the last; the first is an absolute path, the others may have placeholders */
    char             **modules; /* of an environment: loaded beforehand; NULL behind the last, or NULL: none */
    char             **folders; /* of an environment: more that its programs see, read-only; the same */
    char             **writable; /* likewise, but its programs may change them */
    char             **keys;    /* of an environment: names of the keys that may use it; the same, but NULL: all */
    char             **indexes; /* of the builder: URLs, which may hold credentials; NULL in any other entry */
    enum command_input input;
    enum command_output   output;
    char                **environment; /* "NAME=VALUE", NULL behind the last */
    struct command_param *params;
    size_t                param_count;
    int64_t               timeout_s;               /* 0: the job's alone */
    uint64_t              memory_max;              /* bytes of each process; 0: the worker's */
    bool                  is_retry[EXIT_CODES];    /* by exit status; 128 + N where signal N ended it */
    char                  type[RESULT_TYPE_BYTES]; /* "": found out from the result */
    bool                  has_network;
};

struct commands;

/* Reads and checks the file; *out is owned. ERR_CONFIG. */
enum err commands_read(enum list_of what, const char *path, struct commands **out, struct fault *why) MUST_CHECK;

/* Takes a copy of the file as it is now, into memory that nobody can change; *fd is owned. ERR_CONFIG. */
enum err commands_copy(const char *path, int *fd, struct fault *why) MUST_CHECK;

/* commands_read of such a copy; fd is borrowed, path is what sentences call it. */
enum err commands_read_copy(enum list_of what, int fd, const char *path, struct commands **out,
                            struct fault *why) MUST_CHECK;

/* Whether every program is there and may be run: for who runs them. ERR_CONFIG. */
enum err commands_check_programs(const struct commands *list, struct fault *why) MUST_CHECK;

/* NULL when no command is called so. */
const struct command *commands_find(const struct commands *list, const char *name);

/* Walks the list in the order of the file: *at is 0 to begin with; NULL behind the last. */
const struct command *commands_next(const struct commands *list, size_t *at);

/* The entry of a list of environments that builds packages (build.h), or NULL. No other function returns it. Accepts
 * NULL. */
const struct command *commands_builder(const struct commands *list);

/* Who asks for an environment or the builder. */
struct list_user {
    const char *key;     /* its name */
    const char *granted; /* the key's environments=: names with commas between; or NULL */
};

/* Whether the user may use the environment or the builder. */
bool command_is_for(const struct command *c, struct list_user user);

/* The environment of this name, or with name NULL the first one, that the user may use. ERR_PARAM, ERR_NOT_ALLOWED. */
enum err environment_choose(const struct commands *list, const char *name, struct list_user user,
                            const struct command **out, struct fault *why) MUST_CHECK;

/* The end of a refusal; the format takes the entry's name. */
#define HOW_TO_GRANT                                                                                                   \
    "ask the operator to add the key to the \"keys\" of '%.64s', to give it environments=, or to invite you with --env"

/* Its parameter of this name, or NULL. */
const struct command_param *command_param_find(const struct command *c, const char *name);

/* Whether its pattern matches the whole value. */
bool command_param_takes(const struct command_param *p, const char *value);

void commands_free(struct commands *list); /* accepts NULL */

#endif
