/* SPDX-License-Identifier: Apache-2.0 */
/* vouchers.h - removes the private files of jobs in place (common/voucher/voucher.h) that can no longer be retried. */
#ifndef MILLRACE_CLI_VOUCHERS_H
#define MILLRACE_CLI_VOUCHERS_H

#include "cli/cli.h"

/* Notes beside a voucher what needs it. collection: "jobs" or "groups". */
void vouchers_note(const struct cli *cli, const char *root, const char *voucher, const char *collection,
                   const char *id);

/* Asks the gateway about one voucher. Like the next function, it is the last call of a verb, waits for no gateway, and
 * prints nothing. */
void vouchers_prune_one(struct cli *cli, const char *root, const char *voucher);

/* The same for the vouchers that were sent to this URL, or with is_any_url for all. It skips those that were checked
 * in the last rest_s seconds. */
void vouchers_prune(struct cli *cli, bool is_any_url, int rest_s);

#endif
