/* SPDX-License-Identifier: Apache-2.0 */
/* choice.h - selects the files of a dataset that a run processes.
 *
 * A choice is one string, so that the journal can store it for --resume. It has a line "include PATTERN" or "exclude
 * PATTERN" per pattern, and a line "times" if outputs get the timestamps of their inputs. A line "extension EXT"
 * has the value of --extension. "" selects all files.
 *
 * Patterns are case-insensitive shell globs. A pattern without a slash is matched against the base name, any other
 * against the path relative to the dataset. */
#ifndef MILLRACE_CLI_MAP_CHOICE_H
#define MILLRACE_CLI_MAP_CHOICE_H

#include <stdbool.h>

#include "common/buf.h"

/* Appends a line. Returns false if the pattern is empty, too long or contains a newline. */
bool choice_put(struct buf *out, const char *word, const char *pattern) __attribute__((warn_unused_result));

bool choice_keeps_times(const char *choice);

#define CHOICE_EXTENSION_BYTES 32

/* Copies the value of --extension. Returns false if there is none. */
bool choice_extension(const char *choice, char out[CHOICE_EXTENSION_BYTES]);

/* Appends the choice of a resumed run: the patterns of now (else of before), "times" if either has it, and the
 * extension of before. */
void choice_renew(const char *before, const char *now, struct buf *out);

enum chosen {
    CHOSEN,
    CHOSEN_NOT,    /* rejected by a pattern */
    CHOSEN_LITTER, /* Thumbs.db or desktop.ini, and no pattern includes it */
};

/* Classifies a file or folder; name is relative to the dataset. An excluded folder is skipped with all its contents.
 * has_pictures: the run processes images; only such a run returns CHOSEN_LITTER. */
enum chosen choice_of(const char *choice, bool has_pictures, const char *name, bool is_folder);

#endif
