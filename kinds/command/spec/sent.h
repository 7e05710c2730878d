/* SPDX-License-Identifier: Apache-2.0 */
/* sent.h - parses a job of the kind `run`: a program that a client sends, with its arguments and input files.
 *
 * The message header `input` holds the location of each file:
 *
 *   {"blobs":["..","..",".."],"program":0,"named":[["model.npy",1]],"body":2,"size":700000,"files":[["a.csv",300000]]}
 *
 *   program    index of the blob with the program's tar; absent: no files were sent
 *   packages   the same for the archive of Python packages
 *   data       indexes of the blobs and objects of the parameter `data` (data.h)
 *   named      input files that are separate blobs: name and index
 *   body,size  index and size of the blob that holds the body; absent: the body is in the message
 *   files      the files in the body, in order: name and size; absent: the body is one file */
#ifndef MILLRACE_COMMAND_SENT_H
#define MILLRACE_COMMAND_SENT_H

#include "kinds/command/spec/data.h"
#include "kinds/command/spec/fill.h"
#include "kinds/command/spec/list.h"

#define SENT_IN "{in}"
#define SENT_OUT "{out}"
#define SENT_STATE "{state}"

struct sent_file {
    char    *name;   /* owned */
    int      blob;   /* index of the blob that holds the file; -1: the message body */
    uint64_t offset; /* in that blob or body */
    int64_t  size;   /* -1: to the end */
};

struct sent {
    const char       *program; /* the program's id, borrowed from args; NULL: none */
    int               program_blob;
    const char       *packages; /* likewise */
    int               packages_blob;
    struct sent_file *files; /* owned */
    size_t            count;
    bool              is_folder; /* the files came with their own names, so {in} is a folder */

    struct data_sources data;
};

/* ERR_PARAM, ERR_BODY: args and input are inconsistent. Call sent_free even after an error. */
enum err sent_read(const struct args *args, const struct input *in, struct sent *out, struct fault *why) MUST_CHECK;
void     sent_free(struct sent *s);

/* Finds the environment that args name. ERR_NO_PROGRAMS, ERR_PARAM. */
enum err sent_environment(const struct commands *environments, const struct args *args, const struct command **out,
                          struct fault *why) MUST_CHECK;

/* True if the result is a tar even when there is only one file. */
bool sent_wants_tar(const struct args *args);

/* True if the result also has the files that the program wrote (common/job/collected.h). */
bool sent_collects(const struct args *args);

/* Whether the job has no `collect`, so that these files are kept beside its result. */
bool sent_keeps_files(const struct args *args);

/* True if an argument has the placeholder {state}. */
bool sent_has_state(const struct args *args);

/* True if an argument contains `text`, which starts with a placeholder. */
bool sent_mentions(const struct args *args, const char *text);

/* Checks that sent_argv can quote the input's name, and that no program may run it as code. Only workers call this,
 * because scanning a long line would block a gateway's event loop. ERR_BODY. */
enum err sent_check_quoting(const struct args *args, const struct sent *s, struct fault *why) MUST_CHECK;

/* Returns the NULL-terminated argv with paths substituted for the placeholders. Free it with strings_free. */
char **sent_argv(const struct args *args, const struct places *places);

/* ERR_PARAM if the environment does not take the packages or the variables. */
enum err sent_check_environment(const struct args *args, const struct command *environment,
                                struct fault *why) MUST_CHECK;

#endif
