/* SPDX-License-Identifier: Apache-2.0 */
/* hanging_dns.c - an LD_PRELOAD library that makes getaddrinfo hang for names that contain example.com. */
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

typedef int getaddrinfo_fn(const char *, const char *, const struct addrinfo *, struct addrinfo **);

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): netdb.h uses reserved names */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    while (name && strstr(name, "example.com"))
        pause();
    return ((getaddrinfo_fn *)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, out);
}
