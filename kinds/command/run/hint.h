/* SPDX-License-Identifier: Apache-2.0 */
/* hint.h - recognises in the last output of a failed program that it has met a limit of the sandbox, which the
 * program itself can only report as "Permission denied" or the like. */
#ifndef MILLRACE_COMMAND_HINT_H
#define MILLRACE_COMMAND_HINT_H

#include <stdbool.h>

struct advice_facts {
    bool is_sent, has_network, has_landlock;
    bool is_assisted; /* syscall_proxy.h */
};

/* A static text with the cause and the remedy, short enough for a fault beside the output (180 bytes).
 * NULL: the output shows no such limit. */
const char *advice_for(const char *output, struct advice_facts facts);

#endif
