/* SPDX-License-Identifier: Apache-2.0 */
/* sent.h - a program that a client sends, as its job describes it: the kind run.
 *
 * The header `input` of the message says where everything lies:
 *
 *   {"blobs":["..","..",".."],"program":0,"named":[["model.npy",1]],"body":2,"size":700000,"files":[["a.csv",300000],..]}
 *
 *   program    index of the blob with the program's tar; absent: there is none
 *   named      files of the input that are blobs of their own: name and index
 *   body,size  index and bytes of the blob that has the body; absent: the body is in the message
 *   files      how the body falls into files: name and bytes, in their order; absent: it is one file
 */
#ifndef MILLRACE_COMMAND_SENT_H
#define MILLRACE_COMMAND_SENT_H

#include "kinds/command/spec/fill.h"
#include "kinds/command/spec/list.h"

#define SENT_IN "{in}"
#define SENT_OUT "{out}"
#define SENT_STATE "{state}"
#define SENT_DIGEST_BYTES 65 /* the id of a program and a NUL */

/* A file of the input. */
struct sent_file {
    char    *name;   /* owned */
    int      blob;   /* index of the one that it lies in; -1: the body */
    uint64_t offset; /* where it begins there */
    int64_t  size;   /* -1: to the end */
};

struct sent {
    const char       *program; /* its id; borrowed from args; NULL: none */
    int               program_blob;
    struct sent_file *files; /* owned */
    size_t            count;
    bool              is_folder; /* they came with names of their own: {in} is their folder */
};

/* ERR_PARAM, ERR_BODY: args and input do not fit together. In either case sent_free is owed. */
enum err sent_read(const struct args *args, const struct input *in, struct sent *out, struct fault *why) MUST_CHECK;
void     sent_free(struct sent *s);

/* The environment that args name. ERR_NO_PROGRAMS, ERR_PARAM. */
enum err sent_environment(const struct commands *environments, const struct args *args, const struct command **out,
                          struct fault *why) MUST_CHECK;

/* Whether the result is a tar even if it has one file. */
bool sent_wants_tar(const struct args *args);

/* Whether an argument has this text, which begins with a placeholder. */
bool sent_says(const struct args *args, const char *text);

/* Whether sent_argv can quote the name of the input. Only workers ask: a long line takes too long to scan for the event
 * loop of a gateway. ERR_BODY. */
enum err sent_check_quoting(const struct args *args, const struct sent *s, struct fault *why) MUST_CHECK;

/* The program and its arguments, with paths for their placeholders, NULL behind the last. Owned: strings_free. */
char **sent_argv(const struct args *args, const struct places *places);

#endif
