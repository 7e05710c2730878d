/* SPDX-License-Identifier: Apache-2.0 */
/* homes.h - recognises the folders in which users keep their own files. */
#ifndef MILLRACE_COMMAND_HOMES_H
#define MILLRACE_COMMAND_HOMES_H

#include <stdbool.h>

/* Whether a folder is or contains a user's home, ~/.local, ~/.local/share, ~/.local/state or ~/.config. False below
 * /usr, which every sandbox shows. Call it outside a user namespace, where files have their real owners. */
bool homes_are_within(const char *folder);

#endif
