/* SPDX-License-Identifier: Apache-2.0 */
/* quote-probe PATH PROGRAM ARGUMENT.. - runs a command line as a job of the kind run would, with PATH for {in}, but
 * without a fleet or a sandbox. Exits with 100 if the job is rejected. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "kinds/command/spec/sent.h"

#define REFUSED 100

int main(int argc, char **argv)
{
    const struct kind_spec *kind = kinds[kind_find("run")];
    struct args             args;
    struct sent             sent = {0};
    struct fault            why;
    char                  **line;
    enum err                e;

    if (argc < 3 || argv[1][0] != '/')
        return 2;
    args_init(&args);
    e = args_set(kind, &args, "name", strrchr(argv[1], '/') + 1, &why);
    for (int i = 2; i < argc && !e; i++)
        e = args_set(kind, &args, "arg", argv[i], &why);
    if (!e)
        e = sent_read(&args, &(struct input){.refs = ""}, &sent, &why);
    if (!e)
        e = sent_check_quoting(&args, &sent, &why);
    sent_free(&sent);
    if (e) {
        fputs(why.detail, stderr);
        return REFUSED;
    }
    line = sent_argv(&args, &(struct places){argv[1], "/out", "/state"});
    execvp(line[0], line);
    perror(line[0]);
    strings_free(line);
    return 2;
}
