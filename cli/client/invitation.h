/* SPDX-License-Identifier: Apache-2.0 */
/* invitation.h - reads the text of `millrace invite`, which is given in place of a key.
 *
 * docs/reference/invitations.md has the format. The Python client does the same (_http/invitation.py). */
#ifndef MILLRACE_CLI_INVITATION_H
#define MILLRACE_CLI_INVITATION_H

#include <stdbool.h>

#include "cli/messages.h"

#define INVITATION_DAMAGED "the invitation is damaged or cut off; copy its file again, which has one line"

/* All are owned. */
struct invitation {
    char *key;
    char *urls;      /* of one gateway, with commas between */
    char *authority; /* PEM */
};

/* False for a plain key, also for that of an invitation. */
bool is_invitation(const char *text);

/* For the text of a key's file, which a failed copy may have cut off before the dot. Such a text may also be meant as
 * it is, so this mostly warns. It fails if the file's name leaves no doubt. has_url: the user has given one. */
enum outcome invitation_check_file(const char *path, const char *text, bool has_url);

/* text: one for which is_invitation holds. False if it is damaged. Call invitation_fini either way. */
bool invitation_read(const char *text, struct invitation *out);
void invitation_fini(struct invitation *invitation);

#endif
