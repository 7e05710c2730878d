/* SPDX-License-Identifier: Apache-2.0 */
/* drain.h - POST /hosts/HOST/drain: the host's workers finish their jobs and exit. */
#ifndef MILLRACE_FLEET_DRAIN_H
#define MILLRACE_FLEET_DRAIN_H

extern const struct handler drain_handler;
extern const struct handler drain_state_handler; /* GET /workers/ID/drain: whether one of them has exited */

#endif
