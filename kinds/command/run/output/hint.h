/* SPDX-License-Identifier: Apache-2.0 */
/* hint.h - detects from a failed program's last output that it hit a limit of the sandbox, which the program itself can
 * only report as "Permission denied" or similar. */
#ifndef MILLRACE_COMMAND_HINT_H
#define MILLRACE_COMMAND_HINT_H

#include <stdbool.h>

struct hint_facts {
    bool is_sent, has_network, has_landlock, has_data;
    bool has_proxy; /* see syscall_proxy.h */
};

/* Returns a static text with cause and remedy (at most 180 bytes, to fit into a fault with the output), or NULL. */
const char *hint_for(const char *output, struct hint_facts facts);

#endif
