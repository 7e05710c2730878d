/* SPDX-License-Identifier: Apache-2.0 */
/* allowlist.c - matches URLs and addresses with the list. libcurl parses the URL, because libcurl will connect. */
#include "api/callbacks/allowlist.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/net/curl.h"
#include "common/net/network.h"

#define SEPARATORS ", \t\r\n"
#define WORD_BYTES 256 /* more than a DNS name has */

/* Copies the next entry and advances *list. An overlong entry is truncated, and is_name rejects it. */
static bool next_word(const char **list, char out[static WORD_BYTES])
{
    size_t len;

    *list += strspn(*list, SEPARATORS);
    len = strcspn(*list, SEPARATORS);
    snprintf(out, WORD_BYTES, "%.*s", (int)len, *list);
    *list += len;
    return len > 0;
}

static bool is_name(const char *word)
{
    return !word[strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_")] &&
           strlen(word) < WORD_BYTES - 1;
}

enum err allowlist_check(const char *list, struct fault *why)
{
    char           word[WORD_BYTES];
    struct network network;

    while (next_word(&list, word))
        if (!network_read(word, &network) && !is_name(word))
            return fault_set(why, ERR_CONFIG,
                             "MILLRACE_CALLBACK_HOSTS has '%.60s'; list host names, addresses and networks, such as "
                             "hooks.example.com and 10.1.0.0/16",
                             word);
    return ERR_OK;
}

static bool is_listed_address(const char *list, const struct address *address)
{
    char           word[WORD_BYTES];
    struct network network;

    while (next_word(&list, word))
        if (network_read(word, &network) && network_has(&network, address))
            return true;
    return false;
}

static bool is_listed(const char *list, const char *host)
{
    char           word[WORD_BYTES], literal[WORD_BYTES];
    struct network single;
    size_t         is_v6 = *host == '['; /* in brackets */

    snprintf(literal, sizeof literal, "%.*s", (int)(strlen(host) - 2 * is_v6), host + is_v6);
    if (network_read(literal, &single))
        return is_listed_address(list, &single.first);
    while (next_word(&list, word))
        if (strcasecmp(word, host) == 0)
            return true;
    return false;
}

enum err allowlist_check_url(const char *list, const char *url, struct fault *why)
{
    CURLU   *handle = curl.url();
    char    *scheme = NULL, *host = NULL, *user = NULL;
    enum err e = ERR_OK;

    if (handle && !curl.url_set(handle, CURLUPART_URL, url, 0)) {
        curl.url_get(handle, CURLUPART_SCHEME, &scheme, 0);
        curl.url_get(handle, CURLUPART_HOST, &host, 0);
        curl.url_get(handle, CURLUPART_USER, &user, 0);
    }
    if (!scheme || !host || (strcmp(scheme, "http") != 0 && strcmp(scheme, "https") != 0))
        e = fault_set(why, ERR_PARAM, "callback takes a URL such as https://hooks.example.com/done, not '%.60s'", url);
    else if (user)
        e = fault_set(why, ERR_PARAM, "callback takes a URL without a user: the job's record shows the URL");
    else if (!is_listed(list, host))
        e = fault_set(why, ERR_PARAM, "callbacks may not go to %.120s: it is not in MILLRACE_CALLBACK_HOSTS", host);
    curl.free(scheme);
    curl.free(host);
    curl.free(user);
    curl.url_cleanup(handle);
    return e;
}

bool allowlist_permits(const char *list, const struct sockaddr *to)
{
    struct address address;

    return address_of(to, &address) && (!address_is_special(&address) || is_listed_address(list, &address));
}
