/* SPDX-License-Identifier: Apache-2.0 */
/* build.h - a job of the kind `run` with the parameter `build`. Its input is a list of requirements, and its result
 * the archive of those packages for the job's environment.
 *
 * The builder has a network and perhaps credentials, so such a job can choose nothing but the list and the environment.
 * It runs the fleet's own program (kinds/command/builder). */
#ifndef MILLRACE_COMMAND_SPEC_BUILD_H
#define MILLRACE_COMMAND_SPEC_BUILD_H

#include "kinds/command/spec/list.h"

/* The format of the list, borrowed from args; NULL: the job is not a build. */
const char *build_format(const struct args *args);

/* Finds the builder. user: NULL on a worker, which trusts the gateway's check.
 * ERR_NO_PROGRAMS, ERR_NOT_ALLOWED. */
enum err build_find_builder(const struct commands *environments, const struct list_user *user,
                            const struct command **out, struct fault *why) MUST_CHECK;

/* Checks a build for this environment. ERR_NO_PROGRAMS, ERR_PARAM, ERR_BODY, ERR_TOO_LARGE. */
enum err build_check(const struct args *args, const struct input *in, const struct commands *environments,
                     const struct command *environment, struct fault *why) MUST_CHECK;

/* For a parameter or option that a build cannot have. ERR_PARAM. */
enum err build_refuse(const char *name, struct fault *why);

/* The state of a search for credentials in the URLs of a list; zeroed at the start. */
struct build_scan {
    char last[8];       /* the last characters */
    bool is_in_host;    /* between "://" and the path */
    bool may_be_secret; /* what precedes an "@" there is a password or token, unlike "git" in ssh://git@host */
};

/* Takes the next piece of a list in UTF-8 or UTF-16. ERR_BODY if it has credentials, which the fleet would store. */
enum err build_scan_feed(struct build_scan *scan, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

#endif
