/* SPDX-License-Identifier: Apache-2.0 */
/* names.h - what the output of each file is called.
 *
 * The same relative name where the result is of the same type; else the name
 * with the extension of the result's type: plants/oak.jpg -> plants/oak.webp.
 * What stands behind the last dot is an extension if it looks like one: "Report v1.2" keeps all of its name.
 * Before any result is known, each file has a base that no other file has:
 *
 *   oak.jpg alone             base "oak"
 *   oak.jpg beside oak.png    bases "oak.jpg" and "oak.png": oak.jpg.webp, oak.png.webp
 *
 * so two files never have one output, in whatever order results arrive. The
 * names follow from the dataset alone.
 */
#ifndef MILLRACE_CLI_MAP_NAMES_H
#define MILLRACE_CLI_MAP_NAMES_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/map/core/plan.h"

/* Gives bases to the files from index `from` on; those before have theirs, and keep them. The plan is whole. */
void names_assign(struct plan *p, size_t from);

/* Appends the output's name, with its NUL not counted in len. base: NULL for the stem. type: the result's content
 * type, parameters and all; one that is not known, or is application/octet-stream, leaves the name as it is. */
void names_output(const char *name, const char *base, const char *type, struct buf *out);

/* The same for an extension, which has no dot, in place of a type. */
void names_output_as(const char *name, const char *base, const char *extension, struct buf *out);

/* The extension of this type if the name lacks it, else NULL; NULL too for a type that is not known. */
const char *names_missing_extension(const char *name, const char *type);

/* The content type that the extension of a name stands for; "": it is not known. */
const char *names_type_of_file(const char *name);

/* The content type of files with this extension, of len bytes without its dot; "": it is not known. */
const char *names_type_of(const char *extension, size_t len);

/* Whether a file of this name may be a picture. */
bool names_is_image(const char *name);

#endif
