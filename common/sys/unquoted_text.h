/* SPDX-License-Identifier: Apache-2.0 */
/* unquoted_text.h - what unquoted.c reads from the text around a value. before and rest are its two sides. */
#ifndef MILLRACE_UNQUOTED_TEXT_H
#define MILLRACE_UNQUOTED_TEXT_H

#define OPERATORS "`;&|<>\n"

/* Lists for quote_is_listed. */
#define SHELLS "sh bash dash ash ksh mksh zsh csh tcsh"
#define REMOTE_SHELLS "ssh rsh autossh"
#define SUBMITTERS "at batch sbatch qsub bsub" /* they read a shell script from stdin */
#define PRINTERS "echo printf"
#define PRINT_NAMES PRINTERS " ls find basename dirname realpath readlink"
#define TAKE_TEXT                                                                                                      \
    PRINTERS " grep egrep fgrep zgrep rg cp mv ln rm ls mkdir touch cat tee head tail wc cmp diff stat test [ [[ "     \
             "basename dirname cd export local gzip unzip curl wget convert magick ffmpeg logger notify-send"

/* True if the value would be syntax at its place in a sed script, apart from a dot or plus. is_extended: sed -E. */
bool unquoted_breaks_sed(const char *before, const char *value, bool is_extended);

/* True if the value ends a part of Perl's s/../../, in which quotes protect nothing. */
bool unquoted_breaks_substitution(const char *before, const char *value);

/* True if the value has a quote like those around it. */
bool unquoted_closes_quote(const char *before, const char *value, const char *rest);

/* True for an argument like '{} backup.tgz'. As a command line, it would have the value as its program. */
bool unquoted_is_file_name(const char *before, const char *rest);

/* True for an argument like 'Sales of R&D': its only operator is an & of the value, and no program's name starts it
 * or follows that. Only is_local searches PATH. Otherwise any word that is not capitalized may be a program, so that
 * client, gateway and worker agree. */
bool unquoted_is_prose(const char *before, const char *value, const char *rest, bool is_local);

/* True if a shell may evaluate the value as arithmetic, which runs the $(..) of a[$(..)] in spite of quotes. */
bool unquoted_runs_in_arithmetic(const char *before, const char *value, const char *rest);

/* True if this code of Python or the like hands some text to a shell or to eval. has_pipes: as awk and Perl. */
bool unquoted_evaluates_text(const char *code, bool has_pipes);

/* Returns the start of the $(..) or `..` that is open at the end of a shell line, if its output has its arguments in it
 * without quotes. Else NULL. */
const char *unquoted_find_printing_substitution(const char *before);

/* True if a later command of the pipeline runs its input. rest: a shell line from within the first command on. */
bool unquoted_is_piped_to_shell(const char *rest);

#endif
