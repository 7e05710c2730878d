/* SPDX-License-Identifier: Apache-2.0 */
/* inherit.h - what jobs get unasked: the client's time zone and locale, and one version of Python for all. */
#ifndef MILLRACE_CLI_INHERIT_H
#define MILLRACE_CLI_INHERIT_H

#include "cli/program/preflight/checks.h"

/* Both add to p->program->inherited. What the user or the operator sets is left out. */
void inherit_zone_and_locale(const struct preflight *p);

/* usual: the entry of the default environment, which stands in for one that reports no Python. */
void inherit_python(const struct preflight *p, const json_t *usual);

#endif
