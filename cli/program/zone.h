/* SPDX-License-Identifier: Apache-2.0 */
/* zone.h - the client's time zone, in a form that means the same on another machine. */
#ifndef MILLRACE_CLI_ZONE_H
#define MILLRACE_CLI_ZONE_H

/* Returns (owned) a value for TZ: that of the client, or the name of the zone in the file that it or the system uses.
 */
char *zone_of_client(void);

#endif
