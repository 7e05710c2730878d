/* SPDX-License-Identifier: Apache-2.0 */
/* needs.h - the parts of error messages from which a worker learns what a job needs (worker/slot/fit.c). */
#ifndef MILLRACE_COMMAND_NEEDS_H
#define MILLRACE_COMMAND_NEEDS_H

/* The value follows each of these. */
#define NEEDS_ABI "the packages are for "
#define NEEDS_GLIBC "the packages need glibc "
#define NEEDS_MACHINE ", or start a worker on "
#define NEEDS_PYTHON ", the calls come from "  /* printed by check_version of the Python package, in every release */
#define OTHER_PYTHON "this worker has Python " /* the start of that line */

#define NEEDS_PLACE "to run it in place, this worker lacks " /* the start of an ERR_PARAM */

#define NEEDS_MEMORY "the worker's default; ask for more with memory="
#define GROWTH_HINT "; memory_max= runs it again with more" /* in the error of a job without that option */

#endif
