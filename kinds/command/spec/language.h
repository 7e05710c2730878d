/* SPDX-License-Identifier: Apache-2.0 */
/* language.h - the languages with special support for sent programs. Any other interpreter also works, but it preloads
 * nothing and its version is not reported. */
#ifndef MILLRACE_COMMAND_LANGUAGE_H
#define MILLRACE_COMMAND_LANGUAGE_H

#include <jansson.h>

#include "common/buf.h"
#include "kinds/command/spec/installed.h"
#include "kinds/command/spec/list.h"

#define PROBE_OUTPUT_MAX (64 << 10) /* bytes */

struct language {
    const char *name;   /* the interpreter's file name, without a version: "python" for python3.11 */
    const char *option; /* the option that takes program text */
    /* Program text that prints {"versions":{..},"platform":{..}}, as GET /environments has them, the path
     * "executable", and the paths "installed", which an upgrade changes. Its arguments are the modules; "error" says
     * why one cannot be imported. That member starts a line. */
    const char *probe;
    /* Program text that imports the modules in its arguments and serves requests (run/guard/warm.h); may be NULL. */
    const char *warm;
    const char *options; /* option letters that the warm interpreter supports, each with a value: "-c TEXT" */
};

/* Finds the language by the interpreter's path; NULL if it is unknown. */
const struct language *language_of(const char *interpreter);

/* Returns the argv that runs the program text with these modules, which may be NULL: an owned array of borrowed
 * strings. The environment must be of a known language. */
char **language_arguments(const struct command *environment, const char *text, char *const *modules);

/* How to start a probe. It runs outside any sandbox. The strings are borrowed. */
struct probe_call {
    char      **argv, **envp; /* owned */
    const char *folder;       /* the working directory */
};

/* The environment must be of a known language. modules: those to import, or NULL. */
struct probe_call language_probe_call(const struct command *environment, char *const *modules);
void              language_probe_fini(struct probe_call *call);

/* Returns the answer in a probe's output (owned), or NULL. Adds its paths to installed, unless that is NULL. */
json_t *language_probe_read(const struct buf *output, struct installed *installed);

#endif
