/* SPDX-License-Identifier: Apache-2.0 */
/* calls.h - requests about one object of the gateway, such as a blob or a schedule. */
#ifndef MILLRACE_CLI_CALLS_H
#define MILLRACE_CLI_CALLS_H

#include "cli/client/jobs.h"

/* transfer_init for "METHOD /COLLECTION/ID" with suffix after it. Escapes the id. */
void transfer_init_object(struct transfer *t, const char *method, const char *collection, const char *id,
                          const char *suffix);

/* Asks whether the fleet has the object. For programs and packages this also delays the expiry. Prints any error. */
enum outcome call_exists(struct cli *cli, const char *collection, const char *id, bool *exists);

/* Makes a DELETE whose answer has no body, and prints "ID DONE", or with --json {"id":ID}. Prints any error. */
enum outcome call_delete(struct cli *cli, const char *collection, const char *id, const char *suffix, const char *done);

/* For after a refusal: says so if the gateway is of an older release than this program. */
void call_compare_versions(struct cli *cli);

/* Prints the id of a new object, or with --json the object, which is taken. Accepts NULL. */
void print_created(const struct cli *cli, json_t *object);

#endif
