/* SPDX-License-Identifier: Apache-2.0 */
/* programs.h - PUT /programs and GET /programs/ID: upload a program, and check that it is still stored. */
#ifndef MILLRACE_BLOBS_PROGRAMS_H
#define MILLRACE_BLOBS_PROGRAMS_H

extern const struct handler program_put_handler, program_get_handler;

#endif
