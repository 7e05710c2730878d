/* SPDX-License-Identifier: Apache-2.0 */
/* locale.h - the time zone and locale of a sent program. Where one is missing, the C library silently takes another. */
#ifndef MILLRACE_COMMAND_LOCALE_H
#define MILLRACE_COMMAND_LOCALE_H

#include "kinds/kind.h"

/* Adds the variables of the parameter `locale` to *variables, a list of variables_list, unless it has their names.
 * ERR_PARAM: this worker lacks a zone or locale that the parameter `set` names. */
enum err locale_settle(const struct args *args, char ***variables, struct fault *why) MUST_CHECK;

#endif
