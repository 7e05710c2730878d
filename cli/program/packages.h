/* SPDX-License-Identifier: Apache-2.0 */
/* packages.h - gets the packages of --packages into the fleet: it packs a virtual environment (venv.c), or has the
 * fleet build a list (build.c). */
#ifndef MILLRACE_CLI_PACKAGES_H
#define MILLRACE_CLI_PACKAGES_H

#include <jansson.h>

#include "cli/client/http.h"
#include "common/sha256.h"

struct packages {
    const char *path;                 /* borrowed: the value of --packages, or NULL */
    char        id[SHA256_HEX_BYTES]; /* of the archive; "": none */
    char       *environment;          /* owned: the one that they are for; NULL: the gateway's default */
    json_t     *local; /* owned: {"venv":its absolute path,"editable":[paths]}; {} for a list; NULL: unknown */
    json_t     *needs; /* owned, or NULL: the values of packages_needs, by name */
    char       *pool;  /* owned: where to build; NULL: where a job without needs runs */
    json_t     *left;  /* owned, or NULL: a sentence for each kind of file that a virtual environment leaves behind */
};

/* The parameters that decide a job's pool, and NULL after them. */
extern const char *const packages_needs[];

/* Takes note of one of them, so that the packages suit the workers of that pool. value may be NULL or empty. */
void packages_note_need(struct packages *packages, const char *name, const char *value);

/* The same for any "NAME=VALUE". */
void packages_note_param(struct packages *packages, const char *pair);

/* Sets the other members from path. environment: NULL chooses the first that fits. With is_dry nothing is uploaded or
 * built, and an id that is not known yet stays as it is or becomes "ID". Prints any error. */
enum outcome packages_send(struct cli *cli, const char *environment, bool is_dry, struct packages *packages);

/* Sends t, a PUT /packages, and sets the id from its answer. Frees t, and prints any error. */
enum outcome packages_store(struct cli *cli, struct transfer *t, struct packages *packages);

/* For packages that an earlier command sent: sets id, and `local` if that command ran in this working directory. */
void packages_recall(const char *id, struct packages *packages);

void packages_fini(struct packages *packages);

#endif
