/* SPDX-License-Identifier: Apache-2.0 */
/* habits.c - recognizes the habits of other tools in a command. */
#include "cli/program/habits.h"

#include <ctype.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/paths.h"

#define PIPE_WAIT_MS 50 /* the writer of a pipeline starts together with the client */

static const char *const operators[] = {"|", "|&", "||", "&&", ";", "&", "<", ">", ">>", "1>", "2>", "2>>", "&>", NULL};
static const char *const calculators[] = {"expr", "test", "[", NULL};
static const char *const searchers[] = {"grep", "egrep", "fgrep", "zgrep", "rg", "tr", NULL};
static const char *const separator_options[] = {"-d", "-F", "-t", "-s", NULL};
static const char *const brace_users[] = {"-exec", "xargs", "parallel ", NULL};
static const char *const sweep_placeholders[] = {"{}", "{1}", "{.}", "{/}", "{//}", "{/.}", "{#}", NULL};

static bool is_among(const char *word, const char *const *list)
{
    while (*list && strcmp(word, *list) != 0)
        list++;
    return *list;
}

bool habits_has_own_braces(const char *const *words)
{
    for (; *words; words++)
        for (const char *const *user = brace_users; *user; user++)
            if (strstr(*words, *user))
                return true;
    return false;
}

/* ---- the shell ---- */

/* >out.txt or 2>&1, but not >=5 or <b>. */
static bool is_joined_redirection(const char *word)
{
    const char *arrow = word + (*word == '2'), *file = arrow + strspn(arrow, "<>");

    return file > arrow && !strpbrk(file, "> ") &&
           (*file == '&' || *file == '/' || *file == '{' || (isalpha((unsigned char)*file) && strchr(file, '.')));
}

/* As in grep -c '>', cut -d '|' and find -exec .. ';'. */
static bool is_ordinary_argument(const char *const *words, size_t i)
{
    const char *before = words[i - 1];
    size_t      operand = i - 1;

    while (operand && *words[operand] == '-')
        operand--;
    if (is_among(basename(words[operand]), searchers) || is_among(basename(*words), calculators))
        return true;
    if (*words[i] == ';' && habits_has_own_braces(words))
        return true;
    return strchr("|;", *words[i]) && *before == '-' &&
           (is_among(before, separator_options) || strstr(before, "sep") || strstr(before, "delim"));
}

void habits_shell_syntax(struct lacks *l, const char *const *words, size_t count)
{
    if (count == 1 && strchr(*words, ' ') && access(*words, F_OK))
        complain("no shell splits '%.200s', so all of it is the program's name; write -- sh -c 'LINE'", *words);
    for (size_t i = 1; i < count; i++) {
        bool is_operator = is_among(words[i], operators) && i + 1 < count && !strchr("-0123456789", *words[i + 1]);

        if ((is_operator || is_joined_redirection(words[i])) && !is_ordinary_argument(words, i)) {
            lacks_add(
                l, MENDED_BY_USER,
                "no shell runs the command, so %.200s gets '%.200s' as an argument; for a shell, write -- sh -c 'LINE'",
                *words, words[i]);
            return;
        }
    }
}

/* ---- GNU parallel ---- */

void habits_of_sweep(struct lacks *l, const char *const *words, const char *placeholder)
{
    const char *found = NULL;

    if (!*words || habits_has_own_braces(words) || !strcmp(basename(*words), "parallel"))
        return;
    if (is_among(":::", words)) {
        lacks_add(l, MENDED_BY_USER,
                  "the program would get ::: and the values after it as plain arguments; for a run with each value, "
                  "use `millrace sweep`");
        return;
    }
    for (; placeholder && !found && *words; words++)
        for (const char *const *braces = sweep_placeholders; *braces; braces++)
            found = starts_with(*words, *braces) ? *braces : found;
    if (found)
        lacks_add(l, MENDED_BY_USER, "only `millrace sweep` replaces %s; here, write %s", found, placeholder);
}

/* An input that the caller has too, or has partly read, is its own, as in a loop with `read`. */
void habits_unread_input(struct lacks *l, const char *remedy)
{
    char       *of_parent = xprintf("/proc/%d/fd/0", (int)getppid());
    bool        is_shared = paths_are_same_file(of_parent, "/dev/stdin");
    struct stat st;
    int         bytes = 0;

    free(of_parent);
    if (is_shared || fstat(STDIN_FILENO, &st) ||
        !(S_ISFIFO(st.st_mode) || (S_ISREG(st.st_mode) && !lseek(STDIN_FILENO, 0, SEEK_CUR))))
        return;
    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, PIPE_WAIT_MS) > 0 &&
        !ioctl(STDIN_FILENO, FIONREAD, &bytes) && bytes)
        lacks_add(l, MENDED_BY_USER, "the standard input is ignored; %s, or else add `< /dev/null`", remedy);
}
