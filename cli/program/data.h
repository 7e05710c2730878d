/* SPDX-License-Identifier: Apache-2.0 */
/* data.h - uploads the files that do not fit into a program, as archives of data. */
#ifndef MILLRACE_CLI_DATA_H
#define MILLRACE_CLI_DATA_H

#include "cli/client/http.h"
#include "cli/program/send.h"

/* Sets the part and the time of each of program->files, by the gateway's limits. Prints any error. */
enum outcome data_split(struct cli *cli, struct sent_program *program);

/* Then uploads the archives of data that the fleet lacks, and sets program->data. Prints any error. */
enum outcome data_send(struct cli *cli, struct sent_program *program);

/* Makes the PUT of a tar with some of the program's files and this SHA-256, and repeats it if the connection breaks.
 * Prints any error. */
enum outcome data_put_tar(struct cli *cli, struct transfer *t, const char *id, const struct sent_program *program);

#endif
