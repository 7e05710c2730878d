/* SPDX-License-Identifier: Apache-2.0 */
/* s3_driver.c - calls common/s3 for tests. Each line of standard input is a call, as a JSON object with the operation
 * in "do", and gets one line of JSON as its answer: the results, or "error" and "detail".
 *
 *   s3_driver SOURCE BUCKET REGION ENDPOINT PATIENCE_MS
 *
 * The first line of output is the outcome of opening the bucket. A JSON array of calls runs them at the same time.
 * SIGUSR1 cancels the calls that run.
 */
#include <fcntl.h>
#include <jansson.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/log.h"
#include "common/s3/transfer.h"

static struct s3_bucket *bucket;
static atomic_bool       is_cancelled;
static struct s3_call    call = {.is_cancelled = &is_cancelled};

struct order {
    const json_t *in;
    json_t       *out;
    const char   *key;
    char          upload[S3_UPLOAD_ID_BYTES];
    pthread_t     thread;
};

static const char *text(const struct order *o, const char *name)
{
    const char *value = json_string_value(json_object_get(o->in, name));

    return value ? value : "";
}

static int64_t number(const struct order *o, const char *name)
{
    return json_integer_value(json_object_get(o->in, name));
}

static void put_version(struct order *o, const struct object_version *v)
{
    json_object_update_new(o->out, json_pack("{sIssss}", "size", (json_int_t)v->size, "etag", v->etag, "id", v->id));
}

static enum err head(struct order *o, struct fault *why)
{
    struct object_version version = {0};
    enum err              e = s3_head(bucket, &call, o->key, &version, why);

    put_version(o, &version);
    return e;
}

static enum err read_start(struct order *o, struct fault *why)
{
    struct object_version version = {0};
    struct buf            bytes = {0};
    enum err              e = s3_read_start(bucket, &call, o->key, (size_t)number(o, "len"), &bytes, &version, why);

    put_version(o, &version);
    json_object_set_new(o->out, "bytes", json_stringn(bytes.len ? bytes.data : "", bytes.len));
    buf_free(&bytes);
    return e;
}

static enum err delete_object(struct order *o, struct fault *why)
{
    return s3_delete(bucket, &call, o->key, false, why);
}

static enum err list(struct order *o, struct fault *why)
{
    struct s3_page page = {0};
    json_t        *entries = json_array();
    enum err       e = s3_list(bucket, &call, o->key, text(o, "token"), (size_t)number(o, "limit"), &page, why);

    for (const struct s3_entry *n = page.entries; n < page.entries + page.count; n++)
        json_array_append_new(entries, json_pack("{sssssIsI}", "key", n->key, "etag", n->etag, "size",
                                                 (json_int_t)n->size, "modified_ms", (json_int_t)n->modified_ms));
    json_object_update_new(o->out, json_pack("{soss}", "entries", entries, "next", page.next));
    s3_page_free(&page);
    return e;
}

static enum err sign(void *ctx, int part, struct buf *url, struct fault *why)
{
    const struct order *o = ctx;

    return part ? s3_sign_part(bucket, &call, o->key, o->upload, part, url, why)
                : s3_sign_get(bucket, &call, o->key, text(o, "id"), url, why);
}

static enum err sign_get(struct order *o, struct fault *why)
{
    struct buf url = {0};
    enum err   e = sign(o, 0, &url, why);

    json_object_set_new(o->out, "url", json_string(e ? "" : url.data));
    buf_free(&url);
    return e;
}

static enum err download(struct order *o, struct fault *why)
{
    struct object_version version = {.size = number(o, "size")};
    int                   fd = open(text(o, "path"), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    enum err              e;

    snprintf(version.etag, sizeof version.etag, "%s", text(o, "etag"));
    e = s3_download(&(struct s3_transfer){call, o->key, sign, o}, &version, fd, why);
    close(fd);
    return e;
}

static enum err begin(struct order *o, struct fault *why)
{
    enum err e = s3_upload_begin(bucket, &call, o->key, "text/plain; charset=utf-8", o->upload, why);

    json_object_set_new(o->out, "upload", json_string(o->upload));
    return e;
}

/* Uploads the file and completes the upload, which it begins unless the call names one. */
static enum err upload(struct order *o, struct fault *why)
{
    int                   fd = open(text(o, "path"), O_RDONLY | O_CLOEXEC);
    struct http_body      source = s3_file_source(&fd, lseek(fd, 0, SEEK_END));
    struct object_version version = {.size = source.size};
    size_t                count = s3_part_count(source.size);
    char(*etags)[OBJECT_ETAG_BYTES] = xcalloc(count, sizeof *etags);
    const char **pointers = xcalloc(count, sizeof *pointers);
    enum err     e = *o->upload ? ERR_OK : begin(o, why);

    for (size_t i = 0; i < count; i++)
        pointers[i] = etags[i];
    if (!e)
        e = s3_upload_parts(&(struct s3_transfer){call, o->key, sign, o}, &source, etags, why);
    if (!e)
        e = s3_upload_complete(bucket, &call, o->key, o->upload, pointers, count, &version, why);
    put_version(o, &version);
    free((void *)pointers);
    free(etags);
    close(fd);
    return e;
}

static enum err abort_upload(struct order *o, struct fault *why)
{
    return s3_upload_abort(bucket, &call, o->key, o->upload, why);
}

static const struct {
    const char *name;
    enum err (*run)(struct order *o, struct fault *why);
} operations[] = {
    {"head", head},   {"start", read_start},  {"delete", delete_object}, {"list", list},          {"sign", sign_get},
    {"begin", begin}, {"download", download}, {"upload", upload},        {"abort", abort_upload},
};

static json_t *failure(enum err e, const struct fault *why)
{
    return json_pack("{ssss}", "error", err_code(e), "detail", why->detail);
}

static void *run(void *arg)
{
    struct order *o = arg;
    struct fault  why = {0};
    enum err      e = ERR_PARAM;

    o->out = json_object();
    o->key = text(o, "key");
    snprintf(o->upload, sizeof o->upload, "%s", text(o, "upload"));
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (!strcmp(operations[i].name, text(o, "do")))
            e = operations[i].run(o, &why);
    if (e) {
        json_decref(o->out);
        o->out = failure(e, &why);
    }
    return o->out;
}

static json_t *run_together(const json_t *calls)
{
    size_t        count = json_array_size(calls);
    struct order *orders = xcalloc(count, sizeof *orders);
    json_t       *answers = json_array();

    for (size_t i = 0; i < count; i++) {
        orders[i].in = json_array_get(calls, i);
        if (pthread_create(&orders[i].thread, NULL, run, &orders[i]))
            abort();
    }
    for (size_t i = 0; i < count; i++) {
        pthread_join(orders[i].thread, NULL);
        json_array_append_new(answers, orders[i].out);
    }
    free(orders);
    return answers;
}

/* answer is taken. */
static void print(json_t *answer)
{
    json_dumpf(answer, stdout, JSON_COMPACT);
    puts("");
    fflush(stdout);
    json_decref(answer);
}

static void cancel(int signal_number)
{
    (void)signal_number;
    is_cancelled = true;
}

int main(int argc, char **argv)
{
    struct s3_credentials *credentials = NULL;
    struct fault           why;
    json_t                *in;
    enum err               e;

    if (argc != 6)
        return 2;
    log_open("s3_driver", LOG_INFO);
    signal(SIGPIPE, SIG_IGN);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = cancel, .sa_flags = SA_RESTART}, NULL);
    call.patience_ms = strtoll(argv[5], NULL, 10);
    e = s3_credentials_open(argv[1], &credentials, &why);
    if (!e)
        e = s3_bucket_open(&(struct s3_bucket_config){argv[2], argv[3], argv[4], credentials}, &bucket, &why);
    print(e ? failure(e, &why) : json_object());
    while (!e && (in = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL))) {
        json_t *out = json_is_array(in) ? run_together(in) : run(&(struct order){.in = in});

        is_cancelled = false;
        print(out);
        json_decref(in);
    }
    s3_bucket_close(bucket);
    s3_credentials_close(credentials);
    return 0;
}
