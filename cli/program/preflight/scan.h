/* SPDX-License-Identifier: Apache-2.0 */
/* scan.h - the scanners that fill a struct mentions. They call each other, as programs do. */
#ifndef MILLRACE_CLI_PREFLIGHT_SCAN_H
#define MILLRACE_CLI_PREFLIGHT_SCAN_H

#include "cli/program/preflight/mentions.h"
#include "cli/program/preflight/names.h"

#define SCAN_DEPTH_MAX 12 /* of scripts, quoted programs and substitutions within each other */

/* Among the assigned variables. */
#define SCAN_FOLDER "cd folder" /* the argument of the last cd */
#define SCAN_MAKE_GOALS "MAKECMDGOALS"

struct scan {
    struct mentions *found;
    int              depth;
    bool             is_in_script;     /* and not in the command's own words or shell line */
    const char      *script;           /* borrowed: the path of the file that is scanned, or NULL */
    bool             knows_its_folder; /* that script may look for files beside itself */
    bool             is_imported;      /* it is a module of Python */
};

enum file_use { USE_NAMES, USE_PRINTS, USE_READS, USE_TESTS, USE_MAY_WRITE, USE_WRITES };

typedef void scan_fn(struct scan s, const char *text);

scan_fn scan_shell;    /* scan_shell.c */
scan_fn scan_code;     /* scan_code.c: Python, R, Perl and the like */
scan_fn scan_makefile; /* scan_make.c */

/* scan_command.c. words ends with NULL. Returns the scanner for the command's standard input, or NULL if that is data.
 */
scan_fn *scan_command(struct scan s, const char *const *words);

/* mentions.c */

/* language NULL: the file is a command, so its first line decides. Returns false if there is no such file. */
bool scan_file(struct scan s, const char *path, scan_fn *language);

/* name has len bytes. scan_read returns the assigned value, borrowed until the next assignment, or a stand-in. */
const char *scan_read(struct scan s, const char *name, size_t len, bool is_optional);
void        scan_assign(struct scan s, const char *name, size_t len, const char *value);

/* Notes the paths that leave the working directory, in a word such as /a, ../a, -I/a or --in=/a,/b. */
void scan_paths(struct scan s, const char *word, bool is_created);

/* scan_files.c. A name may start with MENTIONS_UNKNOWN and a slash, and may be a pattern. */
bool scan_is_local_file(struct scan s, const char *name);
void scan_file_use(struct scan s, const char *name, enum file_use use);

/* scan_code_files.c. code starts with a line end and has no comments; text is that of one of its string literals. */
bool scan_may_make_files(const char *code);
void scan_files_of_code(struct scan s, const char *code, const char *text);

/* Returns (owned) the variable that the statement at this place of the code assigns or loops with, or "". */
char *scan_variable_at(const char *code, const char *place);

#endif
