/* SPDX-License-Identifier: Apache-2.0 */
/* hanging_dns.c - for LD_PRELOAD: the name server of example.com never answers. */
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

typedef int getaddrinfo_fn(const char *, const char *, const struct addrinfo *, struct addrinfo **);

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the header's names are reserved ones */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    while (name && strstr(name, "example.com"))
        pause();
    return ((getaddrinfo_fn *)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, out);
}
