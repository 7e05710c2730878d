/* SPDX-License-Identifier: Apache-2.0 */
/* tally.h - the senders' usage accounts (lua/fleet/accounts.lua).
 *
 * A process sums in memory and adds to Redis with one call a second, so a job costs Redis nothing. Unanswered sums are
 * sent again and count once. A process that is killed loses its last second.
 */
#ifndef MILLRACE_STORE_TALLY_H
#define MILLRACE_STORE_TALLY_H

#include "common/store/store.h"

/* Stored in this order. Sums from older releases lack the last ones. */
enum use { USE_CPU_US, USE_JOBS, USE_INPUT_BYTES, USE_RESULT_BYTES, USE_SLOT_MS, USE_COUNT };

/* Adds to the account of this sender. Does nothing for NULL or "". */
void store_tally(struct store *s, const char *sender, enum use use, int64_t amount);

/* Sends the sums now, with other calls or before the process exits. Returns whether any are in flight. */
bool store_tally_flush(struct store *s);

/* Reads the accounts of a period; sender "" means all. OK with JSON in data, or DOWN. */
void store_accounts(struct store *s, const char *period, const char *sender, store_fn *fn, void *ctx);

#endif
