/* SPDX-License-Identifier: Apache-2.0 */
/* network.h - IP addresses and CIDR networks. */
#ifndef MILLRACE_NETWORK_H
#define MILLRACE_NETWORK_H

#include <stdbool.h>
#include <sys/socket.h>

/* IPv4 addresses are stored IPv4-mapped: ::ffff:a.b.c.d. */
struct address {
    unsigned char bytes[16];
};

struct network {
    struct address first;
    int            bits; /* prefix length, 0 to 128 */
};

/* Parses an address ("10.1.2.3", "::1") or a network ("10.0.0.0/8"). Returns false if text is neither. */
bool network_read(const char *text, struct network *out);

#define ADDRESS_TEXT_BYTES 46 /* including the NUL */
void address_format(const struct address *address, char out[ADDRESS_TEXT_BYTES]);

/* Returns false unless from is IPv4 or IPv6. */
bool address_of(const struct sockaddr *from, struct address *out);

bool network_has(const struct network *network, const struct address *address);

/* True for loopback, private, multicast and other non-public addresses. */
bool address_is_special(const struct address *address);

#endif
