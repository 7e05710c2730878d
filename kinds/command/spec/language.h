/* SPDX-License-Identifier: Apache-2.0 */
/* language.h - the languages with special support for sent programs. Any other interpreter also works, but it preloads
 * nothing and its version is not reported. */
#ifndef MILLRACE_COMMAND_LANGUAGE_H
#define MILLRACE_COMMAND_LANGUAGE_H

struct language {
    const char *name;   /* the interpreter's file name, without a version: "python" for python3.11 */
    const char *option; /* the option that takes program text */
    /* Program text that prints {"versions":{..},"platform":{..}}, as GET /environments has them, and the path
     * "executable". Its arguments are the modules; "error" says why one cannot be imported. That member starts a line.
     */
    const char *probe;
    /* Program text that imports the modules in its arguments and serves requests (run/guard/warm.h); may be NULL. */
    const char *warm;
    const char *options; /* option letters that the warm interpreter supports, each with a value: "-c TEXT" */
};

/* Finds the language by the interpreter's path; NULL if it is unknown. */
const struct language *language_of(const char *interpreter);

#endif
