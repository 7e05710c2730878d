/* SPDX-License-Identifier: Apache-2.0 */
/* network.c - parses, formats and matches IP addresses. */
#include "common/net/network.h"

#include <arpa/inet.h>
#include <string.h>

#include "common/net/url.h"

#define V4_BITS 96 /* in front of an IPv4 address: ::ffff:0:0/96 */

static struct address from_v4(const void *bytes)
{
    struct address a = {{[10] = 0xff, [11] = 0xff}};

    memcpy(a.bytes + 12, bytes, 4);
    return a;
}

static bool is_v4(const struct address *address)
{
    static const unsigned char prefix[V4_BITS / 8] = {[10] = 0xff, [11] = 0xff};

    return memcmp(address->bytes, prefix, sizeof prefix) == 0;
}

bool network_read(const char *text, struct network *out)
{
    char          host[INET6_ADDRSTRLEN];
    const char   *slash = strchr(text, '/'), *end = slash ? slash : text + strlen(text);
    unsigned char v4[4];
    int           before = 0, bits;

    if ((size_t)(end - text) >= sizeof host)
        return false;
    memcpy(host, text, (size_t)(end - text));
    host[end - text] = '\0';
    if (inet_pton(AF_INET, host, v4) == 1) {
        out->first = from_v4(v4);
        before = V4_BITS;
    } else if (inet_pton(AF_INET6, host, out->first.bytes) != 1) {
        return false;
    }
    bits = slash ? url_number(slash + 1, slash + strlen(slash), 128 - before) : 128 - before;
    out->bits = before + bits;
    /* ::ffff:10.0.0.0/8 would cover all of IPv4, because its bits count from the start of the IPv6 address. */
    return bits >= 0 && (out->bits >= V4_BITS || !is_v4(&out->first));
}

bool address_of(const struct sockaddr *from, struct address *out)
{
    if (from->sa_family == AF_INET)
        *out = from_v4(&((const struct sockaddr_in *)(const void *)from)->sin_addr);
    else if (from->sa_family == AF_INET6)
        memcpy(out->bytes, &((const struct sockaddr_in6 *)(const void *)from)->sin6_addr, sizeof out->bytes);
    return from->sa_family == AF_INET || from->sa_family == AF_INET6;
}

void address_format(const struct address *address, char out[ADDRESS_TEXT_BYTES])
{
    if (is_v4(address))
        inet_ntop(AF_INET, address->bytes + V4_BITS / 8, out, ADDRESS_TEXT_BYTES);
    else
        inet_ntop(AF_INET6, address->bytes, out, ADDRESS_TEXT_BYTES);
}

bool network_has(const struct network *network, const struct address *address)
{
    int           whole = network->bits / 8, rest = network->bits % 8;
    unsigned char mask = (unsigned char)(0xff00 >> rest);

    return memcmp(network->first.bytes, address->bytes, (size_t)whole) == 0 &&
           (!rest || ((network->first.bytes[whole] ^ address->bytes[whole]) & mask) == 0);
}

bool address_is_special(const struct address *address)
{
    /* IANA's special-purpose ranges. The last three embed an IPv4 address, which could be in any of the others. */
    static const char *const special[] = {
        "0.0.0.0/8",      "10.0.0.0/8",   "100.64.0.0/10",  "127.0.0.0/8",    "169.254.0.0/16", "172.16.0.0/12",
        "192.0.0.0/24",   "192.0.2.0/24", "192.88.99.0/24", "192.168.0.0/16", "198.18.0.0/15",  "198.51.100.0/24",
        "203.0.113.0/24", "224.0.0.0/3",  "::/96",          "100::/64",       "2001::/23",      "2001:db8::/32",
        "fc00::/7",       "fe80::/9",     "ff00::/8",       "64:ff9b::/96",   "64:ff9b:1::/48", "2002::/16",
    };
    struct network network;

    for (size_t i = 0; i < sizeof special / sizeof *special; i++)
        if (network_read(special[i], &network) && network_has(&network, address))
            return true;
    return false;
}
