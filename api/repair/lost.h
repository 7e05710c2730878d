/* SPDX-License-Identifier: Apache-2.0 */
/* lost.h - ends jobs whose message is lost. */
#ifndef MILLRACE_REPAIR_LOST_H
#define MILLRACE_REPAIR_LOST_H

#include "api/gateway.h"

struct losses *losses_new(struct gateway *gw);
void           losses_stop(struct losses *l); /* when broker and store call nobody back any more; accepts NULL */

#endif
