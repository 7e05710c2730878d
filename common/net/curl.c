/* SPDX-License-Identifier: Apache-2.0 */
/* curl.c - see the header. */
#include "common/net/curl.h"

#include "common/library.h"

struct curl_api curl;

#define FUNCTION(name)                                                                                                 \
    {                                                                                                                  \
        "curl_" #name, offsetof(struct curl_api, name)                                                                 \
    }
static const struct library_function functions[] = {
    FUNCTION(global_init),
    FUNCTION(easy_init),
    FUNCTION(easy_setopt),
    FUNCTION(easy_getinfo),
    FUNCTION(easy_strerror),
    FUNCTION(easy_cleanup),
    FUNCTION(slist_append),
    FUNCTION(slist_free_all),
    FUNCTION(multi_init),
    FUNCTION(multi_setopt),
    FUNCTION(multi_add_handle),
    FUNCTION(multi_remove_handle),
    FUNCTION(multi_socket_action),
    FUNCTION(multi_perform),
    FUNCTION(multi_poll),
    FUNCTION(multi_assign),
    FUNCTION(multi_info_read),
    FUNCTION(multi_cleanup),
    FUNCTION(url),
    FUNCTION(url_set),
    FUNCTION(url_get),
    FUNCTION(url_cleanup),
    FUNCTION(getdate),
    FUNCTION(free),
};
#undef FUNCTION

enum err curl_load(const char *what, struct fault *why)
{
    enum err e;

    if (curl.global_init)
        return ERR_OK;
    /* its interface has had this number since 2006 */
    e = library_load("libcurl.so.4", what, functions, sizeof functions / sizeof *functions, &curl, why);
    if (!e && curl.global_init(CURL_GLOBAL_DEFAULT))
        e = fault_set(why, ERR_CONFIG, "libcurl cannot be initialised");
    if (e)
        curl.global_init = NULL;
    return e;
}

void curl_use_tls_files(CURL *easy, const struct tls_files *files)
{
    if (files->authorities && *files->authorities)
        curl.easy_setopt(easy, CURLOPT_CAINFO, files->authorities);
    if (files->certificate && *files->certificate)
        curl.easy_setopt(easy, CURLOPT_SSLCERT, files->certificate);
    if (files->key && *files->key)
        curl.easy_setopt(easy, CURLOPT_SSLKEY, files->key);
}
