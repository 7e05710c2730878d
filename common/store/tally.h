/* SPDX-License-Identifier: Apache-2.0 */
/* tally.h - the accounts of owners (lua/fleet/accounts.lua).
 *
 * A process sums up in memory and adds to Redis with one call a second, so a job costs Redis nothing. Sums that got no
 * answer are sent again and count once. A process that is killed loses its last second.
 */
#ifndef MILLRACE_STORE_TALLY_H
#define MILLRACE_STORE_TALLY_H

#include "common/store/store.h"

/* Stored in this order. */
enum use { USE_CPU_US, USE_JOBS, USE_INPUT_BYTES, USE_RESULT_BYTES, USE_COUNT };

/* Adds to the account of this owner. NULL or "": nobody has one. */
void store_tally(struct store *s, const char *owner, enum use use, int64_t amount);

/* Sends the sums now, as before the process ends. Returns whether any are under way. */
bool store_tally_flush(struct store *s);

/* The accounts of a period, as JSON in data; owner "": of all. OK, DOWN. */
void store_accounts(struct store *s, const char *period, const char *owner, store_fn *fn, void *ctx);

#endif
