/* SPDX-License-Identifier: Apache-2.0 */
/* needs.h - texts about what a job needs that both the worker and its executor print. */
#ifndef MILLRACE_COMMAND_NEEDS_H
#define MILLRACE_COMMAND_NEEDS_H

#define PACKAGES_ARE_FOR "the packages are for "
#define GROWTH_HINT "; memory_max= runs it again with more" /* in the error of a job without that option */

#endif
