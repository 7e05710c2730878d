/* SPDX-License-Identifier: Apache-2.0 */
/* descriptors.h - passes open files to another process over a Unix socket. */
#ifndef MILLRACE_COMMAND_DESCRIPTORS_H
#define MILLRACE_COMMAND_DESCRIPTORS_H

#include <stdbool.h>
#include <stddef.h>

#define DESCRIPTORS_MAX 253 /* the kernel's limit for one message */

/* Sends one message of len > 0 bytes with up to DESCRIPTORS_MAX borrowed descriptors. On failure sets errno. */
bool descriptors_send(int socket, const char *text, size_t len, const int *fds, int count);

/* Receives a message without blocking. Returns its descriptor (owned), or -1 if there is none. */
int descriptors_receive(int socket);

#endif
