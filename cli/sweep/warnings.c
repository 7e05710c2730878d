/* SPDX-License-Identifier: Apache-2.0 */
/* warnings.c - warns of sweeps that are valid but probably mistaken. */
#include <string.h>
#include <sys/stat.h>

#include "cli/sweep/sweep.h"

static bool is_own_option(const char *word)
{
    const struct option *option = verb_sweep.options;

    while (option->name && (strncmp(word, "--", 2) != 0 || strcmp(word + 2, option->name) != 0))
        option++;
    return option->name;
}

/* Warns of command lines that are valid but probably mistaken: an unused list, an option among the values, or a
 * local file that is not sent. */
void sweep_warn(const struct sweep *s, bool needs_values)
{
    const char *const *words = s->cli->line.program;
    long               unused = template_unused_list(&s->template);
    struct stat        st;

    if (unused && needs_values)
        complain("the command has no {%ld}, so the program gets no value of that list", unused);
    for (size_t i = s->word_count; words[i]; i++)
        if (is_own_option(words[i]))
            complain("%s is taken as a value; the options of sweep come before the \"--\"", words[i]);
    for (size_t i = 0; words[i] && !*s->program.with; i++)
        if (*words[i] != '/' && strchr(words[i], '.') && !stat(words[i], &st) && S_ISREG(st.st_mode)) {
            complain("the runs will not find %s, because no files are sent; add --with . or --with %s", words[i],
                     words[i]);
            break;
        }
}
