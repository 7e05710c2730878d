/* SPDX-License-Identifier: Apache-2.0 */
/* faultpoint.h - named steps at which a test may kill or stop a program.
 *
 * Only the builds for tests/chaos contain them; elsewhere FAULT_POINT expands to nothing.
 */
#ifndef MILLRACE_FAULTPOINT_H
#define MILLRACE_FAULTPOINT_H

#ifdef MILLRACE_FAULT_POINTS
/* Called when the program reaches step `number` of `name`. */
void fault_point(const char *name, int number);
#define FAULT_POINT(name, number) fault_point(name, (int)(number))
#else
#define FAULT_POINT(name, number) ((void)0)
#endif

#endif
