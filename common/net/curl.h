/* SPDX-License-Identifier: Apache-2.0 */
/* curl.h - libcurl, loaded when the first server is to be reached: a gateway with blobs, a bucket, the
 * cluster's API.
 *
 * It brings some thirty libraries and 4 MB along, which most processes of a
 * fleet never need: those that share a directory.
 */
#ifndef MILLRACE_CURL_H
#define MILLRACE_CURL_H

#include <curl/curl.h>

#include "common/err.h"
#include "common/net/tls.h"

/* Its functions under their own names, less the prefix curl_. Valid once curl_load said so. */
extern struct curl_api {
    CURLcode (*global_init)(long flags);
    CURL *(*easy_init)(void);
    CURLcode (*easy_setopt)(CURL *easy, CURLoption option, ...);
    CURLcode (*easy_getinfo)(CURL *easy, CURLINFO info, ...);
    const char *(*easy_strerror)(CURLcode code);
    void (*easy_cleanup)(CURL *easy);
    struct curl_slist *(*slist_append)(struct curl_slist *list, const char *text);
    void (*slist_free_all)(struct curl_slist *list);
    CURLM *(*multi_init)(void);
    CURLMcode (*multi_setopt)(CURLM *multi, CURLMoption option, ...);
    CURLMcode (*multi_add_handle)(CURLM *multi, CURL *easy);
    CURLMcode (*multi_remove_handle)(CURLM *multi, CURL *easy);
    CURLMcode (*multi_socket_action)(CURLM *multi, curl_socket_t fd, int events, int *running);
    CURLMcode (*multi_perform)(CURLM *multi, int *running);
    CURLMcode (*multi_poll)(CURLM *multi, struct curl_waitfd *more, unsigned more_count, int timeout_ms, int *ready);
    CURLMcode (*multi_assign)(CURLM *multi, curl_socket_t fd, void *ctx);
    CURLMsg *(*multi_info_read)(CURLM *multi, int *left);
    CURLMcode (*multi_cleanup)(CURLM *multi);
    CURLU *(*url)(void);
    CURLUcode (*url_set)(CURLU *url, CURLUPart part, const char *text, unsigned flags);
    CURLUcode (*url_get)(const CURLU *url, CURLUPart part, char **text, unsigned flags);
    void (*url_cleanup)(CURLU *url);
    time_t (*getdate)(const char *text, const time_t *unused);
    void (*free)(void *text);
} curl;

/* Loads and initialises it, once; from the loop's thread. ERR_CONFIG when it is not installed; what: who needs it. */
enum err curl_load(const char *what, struct fault *why) MUST_CHECK;

/* Sets the options that tls_open derives from these files for other connections. */
void curl_use_tls_files(CURL *easy, const struct tls_files *files);

#endif
