/* SPDX-License-Identifier: Apache-2.0 */
/* network.h - IP addresses and networks: what a setting lists, and where a connection leads. */
#ifndef MILLRACE_NETWORK_H
#define MILLRACE_NETWORK_H

#include <stdbool.h>
#include <sys/socket.h>

/* IPv4 as IPv6 has it, ::ffff:a.b.c.d. */
struct address {
    unsigned char bytes[16];
};

struct network {
    struct address first;
    int            bits; /* 0 to 128 that count */
};

/* An address alone ("10.1.2.3", "::1"), or with the bits that count ("10.0.0.0/8"). False: it is neither. */
bool network_read(const char *text, struct network *out);

#define ADDRESS_TEXT_BYTES 46 /* the longest, and NUL */
void address_format(const struct address *address, char out[ADDRESS_TEXT_BYTES]);

/* False: it is no address of the internet protocols. */
bool address_of(const struct sockaddr *from, struct address *out);

bool network_has(const struct network *network, const struct address *address);

/* Whether it leads to this machine, into a network that is not the public one, or to no single host. */
bool address_is_special(const struct address *address);

#endif
