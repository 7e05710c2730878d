/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.h - what a job in place may have: nothing that reaches its program without its voucher's signature. */
#ifndef MILLRACE_COMMAND_SPEC_IN_PLACE_H
#define MILLRACE_COMMAND_SPEC_IN_PLACE_H

#include "kinds/kind.h"

/* args: of the kind run, here and below. */
bool in_place_is_asked(const struct args *args);

/* Returns the job's seal (common/voucher/voucher.h), borrowed; "" if it has none. */
const char *in_place_seal(const struct args *args);

/* ERR_PARAM. */
enum err in_place_check(const struct args *args, struct fault *why) MUST_CHECK;
enum err in_place_check_options(char *const *options, struct fault *why) MUST_CHECK;

#endif
