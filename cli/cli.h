/* SPDX-License-Identifier: Apache-2.0 */
/* cli.h - what the verbs of the client share: their rows, the command line, how they end.
 *
 * A verb is a line in verbs.def and a struct verb in a file of its own. Its
 * rows feed the parser, the help, the man page and the shells' completion.
 */
#ifndef MILLRACE_CLI_H
#define MILLRACE_CLI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/messages.h"
#include "cli/patience.h"

struct buf;
struct http;
struct cli;

enum option_type {
    OPTION_FLAG,
    OPTION_TEXT,
    OPTION_FILE,     /* a text that the shell completes to a file's name */
    OPTION_TEXTS,    /* a text that may be repeated; line_next gives each */
    OPTION_FILES,    /* likewise, a file */
    OPTION_COUNT,    /* a whole number from min to max */
    OPTION_SECONDS,  /* a duration in whole seconds, from min to max; line_count gives it */
    OPTION_INTERVAL, /* a duration in seconds that may have a fraction; line_real gives it */
};

struct option {
    const char      *name;   /* without its dashes; NULL ends a table */
    char             letter; /* 0: it has no short form */
    enum option_type type;
    const char      *value; /* what the help calls the value; of a flag NULL, or "[=X]" if it may have one */
    const char      *help;  /* one sentence, in lower case and without a full stop */
    double           min, max;
    const char      *words; /* "png jpeg": what the shell offers; NULL */
};

static inline bool option_is_file(const struct option *o) { return o->type == OPTION_FILE || o->type == OPTION_FILES; }

enum operand_kind { OPERAND_NONE, OPERAND_FILE, OPERAND_JOB, OPERAND_WORD, OPERAND_VERB };

struct verb {
    const char          *name;
    const char          *operands;                   /* as the help shows them: "ID..." ; "" for none */
    const char          *summary;                    /* one line */
    const char          *examples;                   /* command lines, each ends with \n */
    const char          *text;                       /* paragraphs for the man page, each ends with \n */
    const struct option *options;                    /* NULL: none of its own */
    int                  operands_min, operands_max; /* -1: any number */
    enum operand_kind    completes;                  /* what the shell offers for an operand */
    const char          *words;                      /* OPERAND_WORD: the choices for the first one */
    bool                 takes_program;              /* behind "--" stands a program with its arguments */
    bool                 is_offline;                 /* needs no gateway: cli_http is NULL */
    bool                 is_launcher;                /* launcher/fleet runs it, which takes no common option */
    bool                 is_hidden;
    bool                 prunes; /* after its success, vouchers may no longer be needed (client/vouchers.h) */
    enum outcome (*run)(struct cli *cli);
    /* Or, in place of options and run, the verbs that its first operand chooses from. Their names have both words, as
     * in "group new". Ends with a NULL name. */
    const struct verb *subverbs;
};

#define VERB(name) extern const struct verb verb_##name;
#define HEADING(text)
#include "cli/verbs.def"
#undef HEADING
#undef VERB

extern const struct option common_options[]; /* taken before the verb, too */

const struct verb *verb_find(const struct verb *const *verbs, const char *name); /* NULL: there is none */

/* Says in why that word is no verb, and which one was probably meant. Returns false. */
bool verb_refuse(const struct verb *const *verbs, const char *word, struct fault *why);

/* The word that chooses a subverb: "new" of "group new". */
const char *subverb_word(const struct verb *subverb);
const struct verb *subverb_find(const struct verb *verb, const char *word); /* NULL: there is none */

/* ---- the command line ------------------------------------------------------ */

/* Options are named by their row in the verb's table; the common ones by these. */
enum { COMMON = 1000, OPTION_URL = COMMON, OPTION_KEY, OPTION_CACERT, OPTION_JSON, OPTION_PATIENCE, OPTION_HELP, OPTION_VERSION };

struct given {
    int         option;
    const char *value; /* "" for a flag; borrowed from argv */
};

struct line {
    const struct verb *const *verbs; /* the table that main passed to line_parse; ends with NULL */
    const struct verb *verb; /* NULL: none was given */
    const char       **operands;
    int                operand_count;
    const char       **program; /* in operands, behind the last of them: what stood behind "--"; NULL behind the last.
                                 * NULL: there was no "--", or the verb takes no program */
    struct given      *given; /* in the order of the command line */
    int                given_count;
    const char        *unknown_option; /* the word of argv that line_parse has refused as one, or NULL */
};

/* Reads argv into out, which line_free ends. False: why says what is wrong with it. */
bool line_parse(const struct verb *const *verbs, int argc, char **argv, struct line *out, struct fault *why) MUST_CHECK;
void line_free(struct line *line);

/* Warns of each value that a later one overrides. */
void line_warn_of_repeats(const struct line *line);

/* The row of the verb's own option with this name, or -1, which no line has. */
int line_option_named(const struct line *line, const char *name);

bool        line_has(const struct line *line, int option);
const char *line_text(const struct line *line, int option, const char *fallback); /* the last one given */
int64_t     line_count(const struct line *line, int option, int64_t fallback);
double      line_real(const struct line *line, int option, double fallback);

/* Walks an option that may be given several times: *at is 0 to begin with; NULL behind the last. */
const char *line_next(const struct line *line, int option, int *at);

/* ---- what a verb gets --------------------------------------------------------- */

struct cli {
    struct line  line;
    struct http *http; /* NULL for verbs that are offline */
    bool         is_json;
    struct buf  *no_job; /* if set, the 404 of a call about a job is put here and not reported: the id may be a group's */

    struct patience patience;
};

/* help.c */
void help_print(FILE *to, const struct verb *verb); /* verb NULL: of the program */

#endif
