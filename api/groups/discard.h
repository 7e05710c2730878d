/* SPDX-License-Identifier: Apache-2.0 */
/* discard.h - DELETE /groups/ID/results?ids=A,B: DELETE /jobs/ID/result for many members in one call. */
#ifndef MILLRACE_GROUPS_DISCARD_H
#define MILLRACE_GROUPS_DISCARD_H

extern const struct handler group_discard_handler;

#endif
