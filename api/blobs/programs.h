/* SPDX-License-Identifier: Apache-2.0 */
/* programs.h - programs that clients send: PUT /programs, GET /programs/ID. */
#ifndef MILLRACE_BLOBS_PROGRAMS_H
#define MILLRACE_BLOBS_PROGRAMS_H

#include "api/http/http.h"

extern const struct handler program_put_handler, program_get_handler;

#endif
