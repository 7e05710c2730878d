/* SPDX-License-Identifier: Apache-2.0 */
/* signing.h - POST /jobs/ID/objects: the calls of the worker that holds a job with objects. */
#ifndef MILLRACE_OBJECTS_SIGNING_H
#define MILLRACE_OBJECTS_SIGNING_H

extern const struct handler signing_handler;

#endif
