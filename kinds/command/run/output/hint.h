/* SPDX-License-Identifier: Apache-2.0 */
/* hint.h - detects from a program's last output that it hit a limit of the sandbox, which the program itself can
 * only report as "Permission denied" or similar. */
#ifndef MILLRACE_COMMAND_HINT_H
#define MILLRACE_COMMAND_HINT_H

#include <stdbool.h>

#define HINT_BYTES 181 /* with the NUL; it must fit into a fault with the output */

struct hint_facts {
    bool is_sent, has_network, has_landlock, has_data;
    bool has_proxy; /* see syscall_proxy.h */
    bool could_be_in_place, has_completed;
};

/* Writes cause and remedy. False if no hint applies. */
bool hint_for(const char *output, struct hint_facts facts, char out[HINT_BYTES]);

#endif
