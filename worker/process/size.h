/* SPDX-License-Identifier: Apache-2.0 */
/* size.h - the memory that a worker offers, and what its slots need from the machine. */
#ifndef MILLRACE_WORKER_SIZE_H
#define MILLRACE_WORKER_SIZE_H

#include <stdint.h>

struct settings;

/* Returns how many bytes of a job's option `memory` take one slot. */
int64_t size_slot_bytes(const struct settings *s, int slots);

/* Returns the bytes that a tile of a product may need. */
int64_t size_tile_bytes(const struct settings *s);

/* Logs a warning if the slots exceed the usable CPUs, and one if their memory exceeds the usable memory. */
void size_warn_of_excess(const struct settings *s, int slots, int cpus);

/* Raises the soft RLIMIT_NOFILE, as far as allowed, if it is too low for so many slots. */
void size_raise_file_limit(int slots);

#endif
