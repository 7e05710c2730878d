/* SPDX-License-Identifier: Apache-2.0 */
/* habits.c - recognizes the habits of other tools in a command. */
#include "cli/program/habits.h"

#include <ctype.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/program/preflight/mentions.h"
#include "cli/program/preflight/names.h"
#include "common/member.h"
#include "common/str.h"
#include "common/textfile.h"

#define SCRIPT_MAX (256 << 10) /* bytes */
#define PIPE_WAIT_MS 50        /* the writer of a pipeline starts together with the client */

static const char *const operators[] = {"|", "|&", "||", "&&", ";", "&", "<", ">", ">>", "1>", "2>", "2>>", "&>", NULL};
static const char *const calculators[] = {"expr", "test", "[", NULL};
static const char *const searchers[] = {"grep", "egrep", "fgrep", "zgrep", "rg", "tr", NULL};
static const char *const separator_options[] = {"-d", "-F", "-t", "-s", NULL};
static const char *const brace_users[] = {"-exec", "xargs", "parallel ", NULL};
static const char *const sweep_placeholders[] = {"{}", "{1}", "{.}", "{/}", "{//}", "{/.}", "{#}", NULL};
static const char *const task_variables[] = {"SLURM_ARRAY_TASK_ID", "SGE_TASK_ID",  "PBS_ARRAYID",
                                             "PBS_ARRAY_INDEX",     "LSB_JOBINDEX", NULL};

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

void habits_shell_syntax(const char *const *words, size_t count)
{
    if (count == 1 && strchr(*words, ' ') && access(*words, F_OK))
        complain("no shell splits '%.200s', so all of it is the program's name; write -- sh -c 'LINE'", *words);
    for (size_t i = 1; i < count; i++) {
        bool is_operator = is_among(words[i], operators) && i + 1 < count && *words[i + 1] != '-';

        if ((is_operator || is_joined_redirection(words[i])) && !is_ordinary_argument(words, i)) {
            complain(
                "no shell runs the command, so %.200s gets '%.200s' as an argument; for a shell, write -- sh -c 'LINE'",
                *words, words[i]);
            return;
        }
    }
}

/* ---- batch systems ---- */

static void append_script(const char *path, struct buf *text)
{
    struct stat st;
    bool        is_small = !stat(path, &st) && S_ISREG(st.st_mode) && st.st_size <= SCRIPT_MAX;
    int         fd = is_small ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    struct buf  script = {0};

    if (fd < 0)
        return;
    if (!read_to_end(fd, SCRIPT_MAX, &script) && script.len)
        buf_printf(text, "%.*s\n", (int)script.len, script.data);
    buf_free(&script);
    close(fd);
}

/* The command, the small files that it names, and the scripts that those start. Owned. */
static char *read_command(const char *const *words)
{
    struct buf      text = {0};
    struct mentions found = {0};

    mentions_add(&found, words);
    NAMES_EACH (script, found.scripts)
        buf_printf(&text, "%s\n", text_of(found.scripts, script));
    mentions_fini(&found);
    for (; *words && !starts_with(*words, ":::"); words++) {
        char *copy = xstrdup(*words), *rest = copy;

        buf_printf(&text, "%s\n", *words);
        while (rest)
            append_script(strsep(&rest, " ;"), &text);
        free(copy);
    }
    return buf_detach(&text);
}

/* In a script, only its argument counts: NAME=0 and NAME=${NAME:-0} are defaults. */
static bool is_set(const struct line *line, const char *text, const char *name)
{
    char *from_placeholder = xprintf("%s={", name);
    bool  is_found = false;

    for (int i = 0; i < line->given_count; i++)
        is_found |= starts_with(line->given[i].value, name);
    for (const char *const *word = line->program; *word; word++)
        is_found |= strstr(*word, from_placeholder) != NULL;
    for (const char *at = text; (at = strstr(at, name));) {
        is_found |= at >= text + strlen("${1:-$") && starts_with(at - strlen("${1:-$"), "${1:-$");
        at += strlen(name);
        is_found |= starts_with(at, "=$1") || starts_with(at, "=\"$1") || starts_with(at, ":-$1");
    }
    free(from_placeholder);
    return is_found;
}

void habits_task_variable(const struct line *line, const char *placeholder)
{
    char       *text = read_command(line->program);
    const char *found = NULL;
    bool        has_any_set = false;

    for (const char *const *name = task_variables; *name; name++) {
        found = !found && strstr(text, *name) ? *name : found;
        has_any_set |= is_set(line, text, *name);
    }
    if (found && !has_any_set)
        complain("the program reads %s, which is not set here; start the command with `-- env %s=%s ...`", found, found,
                 placeholder);
    free(text);
}

/* ---- GNU parallel ---- */

void habits_sweep_placeholder(const char *const *words, const char *placeholder)
{
    if (habits_has_own_braces(words))
        return;
    for (; *words; words++)
        for (const char *const *braces = sweep_placeholders; *braces; braces++)
            if (starts_with(*words, *braces)) {
                complain("only `millrace sweep` replaces %s; here, write %s", *braces, placeholder);
                return;
            }
}

/* A file that is partly read belongs to the caller, such as a loop with `read`. */
void habits_unread_input(const char *remedy)
{
    struct stat st;
    int         bytes = 0;

    if (fstat(STDIN_FILENO, &st) ||
        !(S_ISFIFO(st.st_mode) || (S_ISREG(st.st_mode) && !lseek(STDIN_FILENO, 0, SEEK_CUR))))
        return;
    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, PIPE_WAIT_MS) > 0 &&
        !ioctl(STDIN_FILENO, FIONREAD, &bytes) && bytes)
        complain("the standard input is ignored; %s, or else add `< /dev/null`", remedy);
}
