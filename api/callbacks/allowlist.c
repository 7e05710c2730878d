/* SPDX-License-Identifier: Apache-2.0 */
/* allowlist.c - see the header. libcurl takes the URL apart, as it is libcurl that connects. */
#include "api/callbacks/allowlist.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/net/curl.h"
#include "common/net/network.h"

#define BETWEEN ", \t\r\n" /* the words of the list */
#define WORD_BYTES 256     /* a name of DNS has fewer */

/* Copies the next word of *list, which moves behind it; one that is too long is cut, and then is nobody's name. */
static bool next_word(const char **list, char out[static WORD_BYTES])
{
    size_t len;

    *list += strspn(*list, BETWEEN);
    len = strcspn(*list, BETWEEN);
    snprintf(out, WORD_BYTES, "%.*s", (int)len, *list);
    *list += len;
    return len > 0;
}

static bool is_name(const char *word)
{
    return !word[strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_")] &&
           strlen(word) < WORD_BYTES - 1;
}

enum err receivers_check_list(const char *list, struct fault *why)
{
    char           word[WORD_BYTES];
    struct network network;

    while (next_word(&list, word))
        if (!network_read(word, &network) && !is_name(word))
            return fault_set(
                why, ERR_CONFIG,
                "MILLRACE_CALLBACK_HOSTS has '%.60s'; it takes names of hosts, addresses and networks, such as "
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
    char           word[WORD_BYTES], figures[WORD_BYTES];
    struct network single;
    size_t         is_v6 = *host == '['; /* in brackets */

    snprintf(figures, sizeof figures, "%.*s", (int)(strlen(host) - 2 * is_v6), host + is_v6);
    if (network_read(figures, &single))
        return is_listed_address(list, &single.first);
    while (next_word(&list, word))
        if (strcasecmp(word, host) == 0)
            return true;
    return false;
}

/* The parts of a URL that matter here. */
struct parts {
    char *scheme, *host, *user; /* owned, by libcurl; NULL: there is none */
};

static struct parts take_apart(const char *url)
{
    struct parts p = {0};
    CURLU       *handle = curl.url();

    if (handle && !curl.url_set(handle, CURLUPART_URL, url, 0)) {
        curl.url_get(handle, CURLUPART_SCHEME, &p.scheme, 0);
        curl.url_get(handle, CURLUPART_HOST, &p.host, 0);
        curl.url_get(handle, CURLUPART_USER, &p.user, 0);
    }
    curl.url_cleanup(handle);
    return p;
}

enum err receivers_check_url(const char *list, const char *url, struct fault *why)
{
    struct parts p = take_apart(url);
    enum err     e = ERR_OK;

    if (!p.scheme || !p.host || (strcmp(p.scheme, "http") != 0 && strcmp(p.scheme, "https") != 0))
        e = fault_set(why, ERR_PARAM, "callback takes a URL such as https://hooks.example.com/done, not '%.60s'", url);
    else if (p.user)
        e = fault_set(why, ERR_PARAM, "callback takes a URL without a user: all who see the job see its URL");
    else if (!is_listed(list, p.host))
        e = fault_set(why, ERR_PARAM,
                      "callbacks may not go to %.120s: the operator lists where, in MILLRACE_CALLBACK_HOSTS", p.host);
    curl.free(p.scheme);
    curl.free(p.host);
    curl.free(p.user);
    return e;
}

bool receivers_take(const char *list, const struct sockaddr *to)
{
    struct address address;

    return address_of(to, &address) && (!address_is_special(&address) || is_listed_address(list, &address));
}
