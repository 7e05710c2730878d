/* SPDX-License-Identifier: Apache-2.0 */
/* launcher.c - millrace up, down, join and invite: they exec launcher/fleet, which checks the options' values. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "common/str.h"

#define SYSTEM_PYTHON "/usr/bin/python3"
#define INSTALLED "../share/millrace/fleet" /* from the folder of this program */
#define LINKED "launcher"                   /* likewise, in a build folder */
#define OWN_WORDS 9                         /* of the interpreter's command line, with "--" and the final NULL */

/* Returns FOLDER/NAME (owned) if it allows this access, else NULL. */
static char *find(const char *folder, const char *name, int mode)
{
    char *path = xprintf("%s/%s", folder, name);

    if (!access(path, mode))
        return path;
    free(path);
    return NULL;
}

/* PATH comes last, because it may begin with a virtual environment of any version. Owned. */
static char *find_python(const char *folder)
{
    char *own = find(folder, "python3", X_OK);

    if (!own)
        own = find(folder, LINKED "-python", X_OK);
    return own ? own : xstrdup(access(SYSTEM_PYTHON, X_OK) ? "python3" : SYSTEM_PYTHON);
}

/* Returns the interpreter's command line. The array and its words are owned; launcher is taken. */
static char **command_of(const struct line *line, const char *folder, char *launcher)
{
    char **words = xcalloc(OWN_WORDS + (size_t)line->given_count + (size_t)line->operand_count, sizeof *words);
    char **next = words;

    *next++ = find_python(folder);
    *next++ = xstrdup("-I"); /* no PYTHONPATH, PYTHONHOME or user's packages */
    *next++ = xstrdup("-B"); /* no byte-code, which a package manager would not remove */
    *next++ = xstrdup("-X");
    *next++ = xprintf("millrace=%s", folder);
    *next++ = launcher;
    *next++ = xstrdup(line->verb->name);
    for (int i = 0; i < line->given_count; i++) {
        const struct given  *given = &line->given[i];
        const struct option *row = &line->verb->options[given->option];

        *next++ = xprintf("--%s%s%s", row->name, row->type != OPTION_FLAG || *given->value ? "=" : "", given->value);
    }
    if (line->operand_count)
        *next++ = xstrdup("--");
    for (int i = 0; i < line->operand_count; i++)
        *next++ = xstrdup(line->operands[i]);
    return words;
}

static enum outcome run(struct cli *cli)
{
    const struct line *line = &cli->line;
    char               folder[PATH_MAX], *launcher, **words;
    enum outcome       o;

    for (int i = 0; i < line->given_count; i++)
        if (line->given[i].option >= COMMON)
            return give_up(EXIT_USAGE, "--%s is for calls to a gateway, not for '%s'; see millrace help %s",
                           common_options[line->given[i].option - COMMON].name, line->verb->name, line->verb->name);
    if (!realpath("/proc/self/exe", folder))
        return give_up(EXIT_LOCAL, "/proc/self/exe: %s; a fleet needs /proc", strerror(errno));
    *strrchr(folder, '/') = '\0';
    launcher = find(folder, INSTALLED, R_OK);
    if (!launcher)
        launcher = find(folder, LINKED, R_OK);
    if (!launcher)
        return give_up(EXIT_LOCAL, "'%s' cannot read %s/" INSTALLED "; install all of Millrace, not only this program",
                       line->verb->name, folder);
    words = command_of(line, folder, launcher);
    execvp(words[0], words);
    o = give_up(EXIT_LOCAL, "%s: %s; '%s' needs Python 3.11 or newer", words[0], strerror(errno), line->verb->name);
    for (char **word = words; *word; word++)
        free(*word);
    free(words);
    return o;
}

#define DATA_HELP "the folder with the fleet's data and logs (~/.millrace/fleet)"
#define SLOTS_HELP "jobs that a worker runs at a time (the CPUs of the machine or allocation)"
#define MEMORY_HELP "memory that a worker's jobs may ask for together (nine tenths of the machine or allocation)"
#define ONE_OWNER_HELP "if no sandbox is possible, run sent programs without one"
#define IN_PLACE_HELP "let the owner's jobs with --in-place run here as this user, without a sandbox"

static const struct option up_options[] = {
    {"port", 0, OPTION_TEXT, "PORT", "the gateway's port; 0 takes a free one (8080)", 0, 0, NULL},
    {"data", 0, OPTION_FILE, "DIR", DATA_HELP, 0, 0, NULL},
    {"detach", 0, OPTION_FLAG, NULL, "return when the fleet is ready; millrace down stops it", 0, 0, NULL},
    {"slots", 0, OPTION_TEXT, "N", SLOTS_HELP, 0, 0, NULL},
    {"memory", 0, OPTION_TEXT, "SIZE", MEMORY_HELP, 0, 0, NULL},
    {"workers", 0, OPTION_TEXT, "MIN..MAX",
     "workers that share this machine: a number, also 0, or a range that follows the backlog (1)", 0, 0, NULL},
    {"stabilise", 0, OPTION_TEXT, "DURATION", "with a range, stop a worker that was not needed for so long (10)", 0, 0,
     NULL},
    {"pools", 0, OPTION_TEXT, "LIST", "as in default:4x3G,large:16x8G,licensed; this machine serves default", 0, 0,
     NULL},
    {"tls", 0, OPTION_FLAG, NULL, "serve HTTPS, with a certificate of the fleet's own authority", 0, 0, NULL},
    {"drop-settings", 0, OPTION_FLAG, NULL,
     "start without the keys, TLS, storage, access or retention of the last start", 0, 0, NULL},
    {"share", 0, OPTION_FLAG, "[=HOST,..]", "let other machines join, which reach this one by these names", 0, 0, NULL},
    {"new-token", 0, OPTION_FLAG, NULL, "with --share, replace the token and all its secrets", 0, 0, NULL},
    {"one-owner", 0, OPTION_FLAG, NULL, ONE_OWNER_HELP, 0, 0, NULL},
    {"in-place", 0, OPTION_FLAG, NULL, IN_PLACE_HELP, 0, 0, NULL},
    {"network", 0, OPTION_FLAG, NULL, "your programs and functions may use the network", 0, 0, NULL},
    {"folder", 0, OPTION_FILES, "DIR", "they may read and change this folder; may be repeated", 0, 0, NULL},
    {0},
};

const struct verb verb_up = {
    .name = "up",
    .operands = "",
    .summary = "Start a fleet on this machine",
    .examples = "millrace up --detach\n",
    .text = "Starts a private RabbitMQ and Redis, a gateway and a worker, as this user, and runs until Ctrl-C. "
            "The next start on the same data folder continues the jobs. The daemons read their settings from the "
            "environment. The exit status is 1 if the fleet cannot start.\n",
    .options = up_options,
    .is_offline = true,
    .is_launcher = true,
    .run = run,
};

static const struct option down_options[] = {
    {"data", 0, OPTION_FILE, "DIR", DATA_HELP, 0, 0, NULL},
    {0},
};

const struct verb verb_down = {
    .name = "down",
    .operands = "",
    .summary = "Stop the fleet that up has started",
    .examples = "millrace down\n",
    .text = "Running jobs get MILLRACE_GRACE_SECONDS to finish. The others stay in the data folder.\n",
    .options = down_options,
    .is_offline = true,
    .is_launcher = true,
    .run = run,
};

static const struct option join_options[] = {
    {"token", 0, OPTION_FILE, "@FILE", "the token of up --share, or - for stdin (~/.millrace/fleet/token)", 0, 0, NULL},
    {"pool", 0, OPTION_TEXT, "NAME", "take the jobs of this pool of up --pools (default)", 0, 0, NULL},
    {"idle", 0, OPTION_TEXT, "DURATION", "leave when no job has run for so long; wait as long for a fleet that is down",
     0, 0, NULL},
    {"for", 0, OPTION_TEXT, "DURATION", "leave within this time (the rest of Slurm's time limit)", 0, 0, NULL},
    {"slots", 0, OPTION_TEXT, "N", SLOTS_HELP, 0, 0, NULL},
    {"memory", 0, OPTION_TEXT, "SIZE", MEMORY_HELP, 0, 0, NULL},
    {"one-owner", 0, OPTION_FLAG, NULL, ONE_OWNER_HELP, 0, 0, NULL},
    {"in-place", 0, OPTION_FLAG, NULL, IN_PLACE_HELP, 0, 0, NULL},
    {0},
};

const struct verb verb_join = {
    .name = "join",
    .operands = "[URL]",
    .summary = "Run a worker for the fleet of another machine",
    .examples = "millrace join --token @token\n",
    .text = "Joins a fleet that was started with up --share, and runs in the foreground until it leaves. "
            "URL chooses one of the token's hosts. The exit status is 1 if it cannot join.\n",
    .options = join_options,
    .operands_max = 1,
    .is_offline = true,
    .is_launcher = true,
    .run = run,
};

static const struct option invite_options[] = {
    {"data", 0, OPTION_FILE, "DIR", DATA_HELP, 0, 0, NULL},
    {"env", 0, OPTION_TEXT, "NAME,..", "also allow these entries of your own list of environments", 0, 0, NULL},
    {"revoke", 0, OPTION_FLAG, NULL, "end the invitation of NAME", 0, 0, NULL},
    {0},
};

const struct verb verb_invite = {
    .name = "invite",
    .operands = "[NAME]",
    .summary = "Let a colleague use your shared fleet",
    .examples = "millrace invite ann\n",
    .text = "Writes NAME.invitation, with a key, the fleet's addresses and its authority. The colleague sets "
            "MILLRACE_API_KEY=@FILE, and can run sandboxed jobs at once. Repeating it keeps the key. "
            "Without NAME it lists who is invited. The exit status is 1 if it fails.\n",
    .options = invite_options,
    .operands_max = 1,
    .is_offline = true,
    .is_launcher = true,
    .run = run,
};
