/* SPDX-License-Identifier: Apache-2.0 */
/* broken.h - aborts the multipart uploads that no attempt will complete. */
#ifndef MILLRACE_OBJECTS_BROKEN_H
#define MILLRACE_OBJECTS_BROKEN_H

struct gateway;

void broken_uploads_start(struct gateway *gw);
void broken_uploads_stop(struct gateway *gw);

#endif
