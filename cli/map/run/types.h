/* SPDX-License-Identifier: Apache-2.0 */
/* types.h - warns at the end of a run if outputs have types that the user may not expect. */
#ifndef MILLRACE_CLI_MAP_TYPES_H
#define MILLRACE_CLI_MAP_TYPES_H

#include "cli/map/core/state.h"

void types_warn(const struct state *st, const struct plan *p);

#endif
