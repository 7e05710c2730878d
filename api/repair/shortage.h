/* SPDX-License-Identifier: Apache-2.0 */
/* shortage.h - when a machine is too short of memory to keep old results. All sizes are bytes. */
#ifndef MILLRACE_REPAIR_SHORTAGE_H
#define MILLRACE_REPAIR_SHORTAGE_H

#include <stdbool.h>
#include <stdint.h>

/* redis: what Redis uses. usable: the memory of the machine or control group. available: on the machine; negative if
 * it is not known. False if Redis has a maxmemory: that decides, and a gateway's small container says nothing. */
bool shortage_of_memory(bool has_maxmemory, int64_t redis, int64_t usable, int64_t available);

#endif
