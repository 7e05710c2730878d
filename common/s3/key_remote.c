/* SPDX-License-Identifier: Apache-2.0 */
/* key_remote.c - temporary credentials from STS, from a container's endpoint, and from EC2's metadata service. */
#include <arpa/inet.h>
#include <jansson.h>
#include <string.h>

#include "common/clock.h"
#include "common/net/url.h"
#include "common/s3/bucket.h"
#include "common/s3/key_source.h"
#include "common/s3/xml.h"
#include "common/str.h"
#include "common/text.h"
#include "common/textfile.h"

#define REREAD_MS 1800000
#define METADATA_SILENCE_MS 5000
#define ECS_HOST "169.254.170.2"
#define POD_IDENTITY_HOST "169.254.170.23"
#define POD_IDENTITY_HOST_V6 "fd00:ec2::23"
#define IMDS_URL "http://169.254.169.254"
#define IMDS_ROLES "/latest/meta-data/iam/security-credentials/"

/* ---- for all three ---- */

static bool is_one_line(const char *text)
{
    while (*text && !text_is_control(*text))
        text++;
    return !*text;
}

static enum err put_url(struct buf *place, const char *variable, const char *url, struct fault *why)
{
    if (!starts_with(url, "http://") && !starts_with(url, "https://"))
        return fault_set(why, ERR_CONFIG, "%s must begin with https:// or http://", variable);
    buf_text(place, url);
    return ERR_OK;
}

/* server: for faults. Fails unless the answer is 200. */
static enum err ask(const struct s3_fetch *f, struct http_request http, const char *server, struct http_answer *a,
                    struct fault *why)
{
    char     code[64];
    enum err e;

    http.is_cancelled = f->is_cancelled;
    http.silence_ms = http.is_direct && f->silence_ms > METADATA_SILENCE_MS ? METADATA_SILENCE_MS : f->silence_ms;
    e = s3_exchange(&http, a, why);
    if (e || a->status == 200)
        return e;
    if (!a->status)
        return fault_set(why, ERR_BUCKET_DOWN, "%s: %s", server, a->failure);
    s3_xml_find(&a->body, "ErrorResponse/Error/Code", code, sizeof code);
    text_tame(code, strlen(code));
    if (a->status >= 500 || a->status == 429 || !strcmp(code, "Throttling") || !strcmp(code, "IDPCommunicationError"))
        return fault_set(why, ERR_BUCKET_DOWN, "%s fails (%ld%s%s)", server, a->status, *code ? " " : "", code);
    return fault_set(why, ERR_BUCKET_DENIED, "%s refuses (%ld%s%s); check the gateway's role", server, a->status,
                     *code ? " " : "", code);
}

/* The expiration is a time on the server's clock. */
static enum err accept_key(const struct http_answer *a, const struct s3_key *found, const char *expiration,
                           struct s3_key *out, struct fault *why)
{
    int64_t expires_ms = expiration ? wall_parse(expiration) : WALL_MAX_MS, skew_ms = 0;

    if (!found->id || !*found->id || !found->secret || !*found->secret || expires_ms < 0)
        return fault_set(why, ERR_BUCKET_DOWN, "the answer holds no credentials");
    s3_answer_skew(a, &skew_ms);
    *out = s3_key_of(found->id, found->secret, found->token, expires_ms - skew_ms);
    return ERR_OK;
}

static char *member(const json_t *object, const char *name)
{
    return (char *)json_string_value(json_object_get(object, name));
}

static enum err read_json_key(const struct http_answer *a, struct s3_key *out, struct fault *why)
{
    json_t       *json = json_loadb(a->body.data, a->body.len, 0, NULL);
    struct s3_key found = {member(json, "AccessKeyId"), member(json, "SecretAccessKey"), member(json, "Token"), 0};
    enum err      e = accept_key(a, &found, member(json, "Expiration"), out, why);

    json_decref(json);
    return e;
}

/* Kubernetes replaces a token's file, so it is read for each request. *token is owned. */
static enum err read_token(const char *path, char **token, struct fault *why)
{
    enum err e = textfile_read_key(path, token, why);

    if (!e && !**token)
        return fault_set(why, ERR_CONFIG, "%s is empty", path);
    return e;
}

static enum err check_token(const char *path, struct fault *why)
{
    char    *token = NULL;
    enum err e = read_token(path, &token, why);

    free(token);
    return e;
}

/* ---- web identity ---- */

static enum err locate_sts(struct buf *place, struct fault *why)
{
    const char *path = s3_variable("AWS_WEB_IDENTITY_TOKEN_FILE", NULL);
    const char *url = s3_variable("AWS_ENDPOINT_URL_STS", NULL);
    const char *region = s3_variable("AWS_REGION", s3_variable("AWS_DEFAULT_REGION", NULL));

    if (!path || !s3_variable("AWS_ROLE_ARN", NULL))
        return fault_set(why, ERR_CONFIG,
                         "set AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE; EKS sets them if the service account names "
                         "a role");
    if (check_token(path, why))
        return ERR_CONFIG;
    if (url)
        return put_url(place, "AWS_ENDPOINT_URL_STS", url, why);
    if (region && !s3_is_region(region))
        return fault_set(why, ERR_CONFIG, "AWS_REGION must be a region, such as eu-west-1");
    if (region)
        buf_printf(place, "https://sts.%s.%s/", region, s3_aws_domain(region));
    else
        buf_text(place, "https://sts.amazonaws.com/");
    return ERR_OK;
}

struct assumed_role {
    struct s3_key key;
    char         *expiration;
};

static bool on_role_element(void *ctx, const char *path, const char *text)
{
    static const char    parent[] = "AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/";
    static const char   *names[] = {"AccessKeyId", "SecretAccessKey", "SessionToken", "Expiration"};
    struct assumed_role *r = ctx;
    char               **fields[] = {&r->key.id, &r->key.secret, &r->key.token, &r->expiration};

    if (!starts_with(path, parent))
        return true;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!*fields[i] && !strcmp(path + sizeof parent - 1, names[i]))
            *fields[i] = xstrdup(text);
    return true;
}

static enum err read_xml_key(const struct http_answer *a, struct s3_key *out, struct fault *why)
{
    struct assumed_role r = {0};
    enum err            e;

    if (!s3_xml_read(&a->body, on_role_element, &r))
        s3_key_free(&r.key);
    e = accept_key(a, &r.key, r.expiration, out, why);
    s3_key_free(&r.key);
    free(r.expiration);
    return e;
}

static void put_form(struct buf *form, const char *token)
{
    buf_text(form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    sigv4_encode(form, s3_variable("AWS_ROLE_ARN", ""), false);
    buf_text(form, "&RoleSessionName=");
    sigv4_encode(form, s3_variable("AWS_ROLE_SESSION_NAME", "millrace"), false);
    buf_text(form, "&WebIdentityToken=");
    sigv4_encode(form, token, false);
}

static enum err fetch_sts(const struct s3_fetch *f, struct s3_key *out, struct fault *why)
{
    const struct http_pair headers[] = {{"Content-Type", "application/x-www-form-urlencoded"}, {0}};
    struct http_answer     a = {0};
    struct buf             form = {0};
    char                  *token = NULL;
    enum err               e = read_token(s3_variable("AWS_WEB_IDENTITY_TOKEN_FILE", ""), &token, why);

    if (!e) {
        struct http_body body;

        put_form(&form, token);
        body = http_body_of(form.data, form.len);
        e = ask(f, (struct http_request){"POST", f->place, headers, .body = &body}, "STS", &a, why);
    }
    if (!e)
        e = read_xml_key(&a, out, why);
    http_answer_free(&a);
    buf_free(&form);
    free(token);
    return e;
}

const struct s3_key_source s3_from_web_identity = {"web-identity", false, REREAD_MS, locate_sts, fetch_sts};

/* ---- the container's endpoint ---- */

/* Without TLS, the token and the key must stay on this machine. */
static bool is_local_url(const char *url)
{
    const char    *start = url + strlen("http://");
    char           host[64];
    int            port;
    struct in_addr v4;

    if (!starts_with(url, "http://") || !url_host(start, start + strcspn(start, "/?"), host, sizeof host, &port))
        return false;
    return (inet_pton(AF_INET, host, &v4) == 1 && ntohl(v4.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET) ||
           !strcmp(host, "localhost") || !strcmp(host, "::1") || !strcmp(host, ECS_HOST) ||
           !strcmp(host, POD_IDENTITY_HOST) || !strcmp(host, POD_IDENTITY_HOST_V6);
}

static enum err locate_container(struct buf *place, struct fault *why)
{
    const char *path = s3_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", NULL);
    const char *url = s3_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", NULL);
    const char *token_path = s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", NULL);

    if (!path && !url)
        return fault_set(why, ERR_CONFIG,
                         "set AWS_CONTAINER_CREDENTIALS_FULL_URI or AWS_CONTAINER_CREDENTIALS_RELATIVE_URI; EKS Pod "
                         "Identity and ECS set them for a pod or task that has a role");
    if (path && *path != '/')
        return fault_set(why, ERR_CONFIG, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with a slash");
    if (!path && !starts_with(url, "https://") && !is_local_url(url))
        return fault_set(why, ERR_CONFIG,
                         "AWS_CONTAINER_CREDENTIALS_FULL_URI must begin with https://, or name loopback or the address "
                         "of ECS or EKS Pod Identity");
    if (path)
        buf_printf(place, "http://" ECS_HOST "%s", path);
    else
        buf_text(place, url);
    return token_path ? check_token(token_path, why) : ERR_OK;
}

static enum err fetch_container(const struct s3_fetch *f, struct s3_key *out, struct fault *why)
{
    const char        *token_path = s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", NULL);
    char              *from_file = NULL;
    enum err           e = token_path ? read_token(token_path, &from_file, why) : ERR_OK;
    const char        *token = token_path ? from_file : s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN", NULL);
    struct http_pair   headers[] = {{"Authorization", token}, {0}};
    struct http_answer a = {0};

    if (!e && token && !is_one_line(token))
        e = fault_set(why, ERR_CONFIG, "the container's authorization token contains a control character");
    if (!e)
        e = ask(f, (struct http_request){"GET", f->place, headers, .is_direct = true}, "the container's endpoint", &a,
                why);
    if (!e)
        e = read_json_key(&a, out, why);
    http_answer_free(&a);
    free(from_file);
    return e;
}

const struct s3_key_source s3_from_container = {"container", false, REREAD_MS, locate_container, fetch_container};

/* ---- IMDSv2 ---- */

static enum err locate_instance(struct buf *place, struct fault *why)
{
    static const char variable[] = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
    enum err          e = put_url(place, variable, s3_variable(variable, IMDS_URL), why);

    if (!e && place->data[place->len - 1] == '/')
        place->len--;
    return e;
}

/* token: NULL to ask for one. Cuts a plain answer to its first line. */
static enum err ask_instance(const struct s3_fetch *f, const char *path, const char *role, const char *token,
                             struct http_answer *a, struct fault *why)
{
    const struct http_pair headers[] = {
        {"X-aws-ec2-metadata-token", token}, {"X-aws-ec2-metadata-token-ttl-seconds", token ? NULL : "60"}, {0}};
    struct buf url = {0};
    enum err   e;

    buf_printf(&url, "%s%s%s", f->place, path, role);
    e = ask(f, (struct http_request){token ? "GET" : "PUT", url.data, headers, .is_direct = true},
            "the metadata service", a, why);
    buf_free(&url);
    if (!e && !*role)
        a->body.data[strcspn(a->body.data, "\r\n")] = '\0';
    return e;
}

static enum err fetch_instance(const struct s3_fetch *f, struct s3_key *out, struct fault *why)
{
    struct http_answer token = {0}, role = {0}, key = {0};
    enum err           e = ask_instance(f, "/latest/api/token", "", NULL, &token, why);

    if (e && !token.status)
        fault_set(why, e, "the metadata service: %s; in a container, the instance's hop limit must be 2",
                  token.failure);
    if (!e)
        e = ask_instance(f, IMDS_ROLES, "", token.body.data, &role, why);
    if (role.status == 404 || (!e && !*role.body.data))
        e = fault_set(why, ERR_BUCKET_DENIED, "the instance has no role; attach an instance profile");
    if (!e)
        e = ask_instance(f, IMDS_ROLES, role.body.data, token.body.data, &key, why);
    if (!e)
        e = read_json_key(&key, out, why);
    http_answer_free(&key);
    http_answer_free(&role);
    http_answer_free(&token);
    return e;
}

const struct s3_key_source s3_from_instance = {"instance", false, REREAD_MS, locate_instance, fetch_instance};
