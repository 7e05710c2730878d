/* SPDX-License-Identifier: Apache-2.0 */
/* body.c - see the header. */
#include "api/input/body.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "api/input/ahead.h"
#include "api/http/form.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "common/job/blobname.h"

#define GROWTH 4               /* "1," in JSON is eight bytes of numbers */
#define FORM_GROWTH 8          /* a NumPy file may have numbers of one byte */
#define ZIP_SLICE 512          /* of a form with a zip file, which may grow a thousandfold */
#define NAMES_BYTES (1u << 20) /* that a table's reader may keep of the lines above its numbers */

struct body {
    struct body_head        head;
    struct gateway         *gw;
    const struct kind_spec *kind;
    const struct limits    *limits;
    struct spill           *spill;
    const struct intake    *intake;     /* NULL: raw bytes */
    struct ahead           *ahead;      /* owned: reads for the intake; NULL without one */
    struct form            *form;       /* owned: around the parts of an intake, or around a raw input */
    bool                    is_guessed; /* that it is JSON: its type does not say so, its first character will */
    uint64_t                arrived;    /* bytes of the body */
    struct buf              input;      /* raw, while it may travel in the message */
    struct spilled         *blob;       /* raw, beyond that; belongs to spill */
    char                    named[JOB_ID_BYTES]; /* the blob that is the input, and came before it; "": none */
    const char             *object; /* the address of the object that is the input, or NULL */
    uint64_t                raw_bytes;
    bool                    expects_results; /* of other jobs, as its input */
    bool                    is_in_new_part;  /* of the form, and none of its bytes has come */
    bool                    has_zip;         /* a part has begun like one */
    struct buf              unread;          /* of a form for an intake, while its blobs are behind */
    struct fault            failed;          /* in reading that; err is 0 until then */
};

/* ---- the head ------------------------------------------------------------------ */

static enum err refuse_media(const struct body *b, const char *type, struct fault *why)
{
    struct buf list = {0};
    char      *names;
    enum err   e;

    for (const struct intake *i = b->kind->intakes; i->begin; i++)
        buf_printf(&list, "%s%s", list.len ? " and " : "", i->content_type);
    names = buf_detach(&list);
    e = fault_set(why, ERR_MEDIA, "the body is '%.80s'; this call takes %s", type, names);
    free(names);
    return e;
}

/* Other names under which clients send JSON. */
static bool is_json(const char *type)
{
    size_t len = type ? strcspn(type, "; \t") : 0;

    return media_is(type, "text/json") || (len > 5 && !strncasecmp(type + len - 5, "+json", 5));
}

/* Picks the reader for the body by its content type. The default that curl
 * sends with -d and --data-binary says nothing about the body: where the route
 * has a type of its own it is taken for that, elsewhere for raw bytes. What a
 * browser's fetch sends with a text, and others with any bytes, may be JSON:
 * the first character will tell. */
static enum err choose_intake(struct body *b, struct fault *why)
{
    const char *type = b->head.type, *media = b->head.media;
    const char *read_as = type;
    bool        is_text = media_is(type, "text/plain");
    bool        is_any = media_is(type, "application/octet-stream");

    b->is_guessed = is_text || (media && is_any);
    if (media && (!type || is_any || media_is(type, "application/x-www-form-urlencoded")))
        read_as = media;
    else if (is_text || is_json(type))
        read_as = "application/json";
    for (const struct intake *i = b->kind->intakes; i->begin && !b->intake; i++)
        if (media_is(read_as, i->content_type))
            b->intake = i;
    if (media && !b->intake)
        return refuse_media(b, type, why);
    return ERR_OK;
}

/* Bytes of a raw input, as long as it can be kept. */
static uint64_t raw_max(const struct body *b)
{
    bool has_more = b->limits->has_blobs && b->kind->raw_max > b->limits->inline_max;

    return has_more ? b->kind->raw_max : b->limits->inline_max;
}

/* size: 0 when it is not known. */
static enum err too_large(uint64_t size, uint64_t max, struct fault *why)
{
    if (size)
        return fault_set(why, ERR_TOO_LARGE, "the input has %llu bytes; at most %llu are taken",
                         (unsigned long long)size, (unsigned long long)max);
    return fault_set(why, ERR_TOO_LARGE, "the input has more than %llu bytes, which is the most that is taken",
                     (unsigned long long)max);
}

static enum err refuse_body(const struct body *b, struct fault *why)
{
    return fault_set(why, ERR_BODY, "jobs of kind %s take no body", b->kind->name);
}

/* What the length of the body, if it is known, says already. */
static enum err check_length(const struct body *b, struct fault *why)
{
    int64_t  length = b->head.length; /* -1: not known */
    uint64_t max = b->intake || b->form ? b->limits->upload_max : raw_max(b);

    if (length && !b->intake && !b->kind->takes_body)
        return refuse_body(b, why);
    return length > 0 && (uint64_t)length > max ? too_large((uint64_t)length, max, why) : ERR_OK;
}

static form_part_fn on_form_part;
static enum err     append_raw(void *ctx, const char *bytes, size_t len, struct fault *why);

/* Feeds as much of a form as its blobs can take. Returns that count. */
static size_t feed_form(struct body *b, const char *bytes, size_t len)
{
    size_t at = 0;

    for (size_t part; at < len && !b->failed.err; at += part) {
        if (b->head.request && spill_is_behind(b->spill))
            break;
        part = b->has_zip || memmem(bytes + at, len - at, "PK\3", 3) ? MIN(len - at, ZIP_SLICE) : len - at;
        b->failed.err = form_feed(b->form, bytes + at, part, &b->failed);
    }
    return b->failed.err ? len : at;
}

static spill_fn on_written;

/* Whether no more of the body should come for now. If so, on_read follows. */
static bool must_wait(struct body *b)
{
    return spill_await(b->spill, on_written, b) || (b->ahead && ahead_is_full(b->ahead));
}

static void on_read(void *ctx)
{
    struct body *b = ctx;
    size_t       fed = feed_form(b, b->unread.data, b->unread.len);

    if (fed) {
        b->unread.len -= fed;
        memmove(b->unread.data, b->unread.data + fed, b->unread.len);
    }
    if (b->ahead)
        ahead_continue(b->ahead);
    if (!must_wait(b))
        request_release(b->head.request);
}

/* The next append or the seal reports an error. */
static void on_written(void *ctx, enum err e, const struct fault *why)
{
    (void)e, (void)why;
    on_read(ctx);
}

static enum err report_failure(const struct body *b, struct fault *why)
{
    if (b->failed.err)
        *why = b->failed;
    return b->failed.err;
}

static enum err begin(struct body *b, struct fault *why)
{
    const char *type = b->head.type;
    enum err    e = choose_intake(b, why);

    if (!e && form_is_announced(type))
        e = b->intake ? form_new(type, on_form_part, b, &b->form, why)
                      : form_new_file(type, append_raw, b, &b->form, why);
    if (!e)
        e = check_length(b, why);
    if (!e && b->intake)
        b->ahead = ahead_new(b->gw, b->intake, b->spill, on_read, b);
    return e;
}

struct body_head body_head_of(struct request *r)
{
    return (struct body_head){r, request_header(r, "Content-Type"), request_route(r)->media, request_body_length(r)};
}

enum err body_new(const struct body_head *head, struct gateway *gw, const struct kind_spec *kind, struct spill *spill,
                  struct body **out, struct fault *why)
{
    struct body *b = xcalloc(1, sizeof *b);
    enum err     e;

    b->head = *head;
    b->gw = gw;
    b->kind = kind;
    b->limits = &gw->limits;
    b->spill = spill;
    e = begin(b, why);
    if (e)
        body_free(b);
    else
        *out = b;
    return e;
}

/* ---- raw bytes ------------------------------------------------------------------- */

/* From here on the input goes to a blob. */
static enum err begin_blob(struct body *b, struct fault *why)
{
    int64_t  size = b->form ? -1 : b->head.length;
    enum err e = spill_create(b->spill, NULL, size, 0, &b->blob, why);

    if (!e)
        e = spill_append(b->blob, b->input.data, b->input.len, why);
    buf_free(&b->input);
    return e;
}

static enum err append_raw(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct body *b = ctx;
    int64_t      length = b->head.length;
    enum err     e = ERR_OK;

    b->raw_bytes += len;
    if (b->raw_bytes > raw_max(b))
        return too_large(0, raw_max(b), why);
    if (b->raw_bytes > b->limits->inline_max && !b->blob)
        e = begin_blob(b, why);
    if (e || b->blob)
        return e ? e : spill_append(b->blob, bytes, len, why);
    if (!b->input.cap && length > 0 && (uint64_t)length <= b->limits->inline_max)
        buf_reserve(&b->input, (size_t)length + 1);
    buf_append(&b->input, bytes, len);
    return ERR_OK;
}

/* ---- pieces ----------------------------------------------------------------------- */

static enum err on_form_part(void *ctx, const char *name, const char *filename, const char *bytes, size_t len,
                             bool is_first, struct fault *why)
{
    struct body *b = ctx;

    (void)filename;
    b->has_zip |= (is_first || b->is_in_new_part) && len && *bytes == 'P';
    b->is_in_new_part = (is_first || b->is_in_new_part) && !len;
    return ahead_feed(b->ahead, name, is_first, bytes, len, why);
}

/* Looks at the first character that is no blank, behind the marks that some editors write before UTF-8 and UTF-16. */
static enum err check_guess(struct body *b, const char *bytes, size_t len, struct fault *why)
{
    size_t i = 0;

    while (i < len && strchr(" \t\r\n\xef\xbb\xbf\xff\xfe", bytes[i])) /* a NUL, too: half a character of UTF-16 */
        i++;
    b->is_guessed = i == len;
    return i == len || bytes[i] == '{' ? ERR_OK : refuse_media(b, b->head.type, why);
}

/* To be read by an intake that gets all of it. */
static enum err take_document(struct body *b, const char *bytes, size_t len, struct fault *why)
{
    enum err e = b->is_guessed ? check_guess(b, bytes, len, why) : ERR_OK;

    return e ? e : ahead_feed(b->ahead, NULL, false, bytes, len, why);
}

static enum err take_parts(struct body *b, const char *bytes, size_t len, struct fault *why)
{
    size_t fed = b->unread.len ? 0 : feed_form(b, bytes, len);

    if (fed < len)
        buf_append(&b->unread, bytes + fed, len - fed);
    return report_failure(b, why);
}

void body_expect_results(struct body *b) { b->expects_results = true; }

static enum err refuse_two_inputs(struct fault *why)
{
    return fault_set(why, ERR_BODY, "with an input object the job has its input, so there can be no body or blob");
}

enum err body_refer_object(struct body *b, const char *address, struct fault *why)
{
    if (b->kind->bind)
        return fault_set(why, ERR_BODY, "jobs of kind %s name their objects in the body: {\"A\":{\"object\":\"s3://..\"},..}",
                         b->kind->name);
    if (!b->kind->raw_max)
        return fault_set(why, ERR_BODY, "jobs of kind %s take no input object", b->kind->name);
    if (b->intake || b->form || b->head.length > 0)
        return refuse_two_inputs(why);
    b->object = address;
    b->raw_bytes = 1;
    memcpy(b->named, input_object_name(0), strlen(input_object_name(0)) + 1);
    return ERR_OK;
}

enum err body_refer(struct body *b, const char *blob, struct fault *why)
{
    if (b->object)
        return refuse_two_inputs(why);
    if (b->intake || !b->kind->raw_max)
        return fault_set(why, ERR_BODY, "jobs of kind %s take no blob as their input", b->kind->name);
    if (!query_id(blob, b->named))
        return fault_set(why, ERR_NO_BLOB, "there is no blob '%.60s': an id is a UUID", blob);
    spill_want(b->spill, b->named, 0);
    return ERR_OK;
}

enum err body_feed(struct body *b, const char *bytes, size_t len, struct fault *why)
{
    enum err e;

    if (b->object)
        return refuse_two_inputs(why);
    b->arrived += len;
    if (b->arrived > b->limits->upload_max)
        return too_large(0, b->limits->upload_max, why);
    if (!b->intake && !b->kind->takes_body)
        return refuse_body(b, why);
    if (b->form)
        e = b->intake ? take_parts(b, bytes, len, why) : form_feed(b->form, bytes, len, why);
    else
        e = b->intake ? take_document(b, bytes, len, why) : append_raw(b, bytes, len, why);
    if (!e && b->head.request && must_wait(b))
        request_hold(b->head.request);
    return e;
}

/* An intake keeps numbers up to inline_max. The size of a form bounds those only if it has no compressed file. */
size_t body_memory(const struct body *b)
{
    size_t bytes = b->input.len + b->unread.len + spill_memory(b->spill), most = b->limits->inline_max;

    if (!b->intake)
        return bytes;
    if (b->form)
        return bytes + (b->has_zip ? most : MIN(b->arrived * FORM_GROWTH, most)) + MIN(b->arrived, NAMES_BYTES);
    return bytes + ahead_memory(b->ahead) + MIN(b->arrived * GROWTH, most);
}

/* ---- the end ------------------------------------------------------------------------- */

bool body_wait(struct body *b)
{
    bool is_busy = b->unread.len || (b->ahead && ahead_is_busy(b->ahead));

    if (is_busy)
        request_hold(b->head.request);
    else
        spill_cancel_await(b->spill); /* the body may be freed before its blobs are sealed */
    return is_busy;
}

/* HTTP libraries give this type to a request whose caller gave them nothing to send, and programs written for version
 * 0.1 rely on its refusal. */
static enum err check_presence(const struct body *b, struct fault *why)
{
    const char *type = b->head.type;

    if (b->arrived || b->object || b->intake || !b->kind->takes_empty || !media_is(type, "application/x-www-form-urlencoded"))
        return ERR_OK;
    return fault_set(why, ERR_BODY,
                     "the body is empty; if an empty file is meant, send it as Content-Type: application/octet-stream");
}

static enum err end_form(struct body *b, struct fault *why)
{
    return b->failed.err ? report_failure(b, why) : form_end(b->form, why);
}

static enum err peek(void *ctx, const char *name, void *bytes, size_t len, size_t *got, uint64_t *size,
                     struct fault *why)
{
    return spill_peek(ctx, name, bytes, len, got, size, why);
}

static const char *resolve(void *ctx, const char *id) { return spill_resolve(ctx, id); }

/* Blobs that the parameters name, which are complete for that. */
static enum err refer(const struct body *b, struct args *args, struct taken *taken, struct fault *why)
{
    const struct blobs_face face = {.ctx = b->spill, .peek = peek, .resolve = resolve};
    enum err                e = args_complete(b->kind, args, why);

    return e ? e : b->kind->refer(args, &face, taken, why);
}

static enum err want(void *spill, const char *name, void *bytes, size_t len, size_t *got, uint64_t *size,
                     struct fault *why)
{
    (void)bytes, (void)why;
    spill_want(spill, name, len);
    *size = *got = 0;
    return ERR_OK;
}

enum err body_take_params(struct body *b, struct args *args, struct fault *why)
{
    return b->intake ? ahead_take_params(b->ahead, args, why) : ERR_OK;
}

enum err body_want_blobs(struct body *b, const struct args *args, struct fault *why)
{
    const struct blobs_face face = {.ctx = b->spill, .peek = want, .resolve = resolve};
    struct taken            unused = {0};
    enum err                e = b->form && b->intake ? end_form(b, why) : ERR_OK;

    if (b->kind->refer) /* body_end meets the same error, in its turn */
        (void)b->kind->refer(args, &face, &unused, &(struct fault){0});
    taken_free(&unused);
    return e || !b->intake ? e : ahead_want_blobs(b->ahead, why);
}

enum err body_end(struct body *b, struct args *args, struct taken *out, struct fault *why)
{
    struct taken taken = {0};
    enum err     e = b->form ? end_form(b, why) : check_presence(b, why);

    if (!e && *b->named && !b->object)
        e = spill_peek(b->spill, b->named, NULL, 0, &(size_t){0}, &b->raw_bytes, why);
    if (e)
        return e;
    if (b->intake) {
        e = ahead_end(b->ahead, args, &taken, why);
    } else {
        taken.body = b->input;
        b->input = (struct buf){0};
        taken.objects[0] = b->object ? xstrdup(b->object) : NULL;
        if (b->blob || *b->named)
            buf_printf(&taken.refs, "{\"blobs\":[\"%s\"],\"size\":%llu}", b->blob ? spilled_name(b->blob) : b->named,
                       (unsigned long long)b->raw_bytes);
    }
    if (!e && b->expects_results && (taken.body.len || taken.refs.len))
        e = fault_set(why, ERR_BODY, "with result_of the job has its input, so there can be no body");
    if (!e && b->kind->refer)
        e = refer(b, args, &taken, why);
    if (e)
        taken_free(&taken);
    else
        *out = taken;
    return e;
}

/* The name is longer than a real name and size together, so the real references fit wherever these do. */
enum err body_preview_results(const struct body *b, struct args *args, struct taken *out, struct fault *why)
{
    *out = (struct taken){0};
    buf_printf(&out->refs, "{\"blobs\":[\"%0*d\"],\"size\":1}", BLOB_NAME_BYTES - 1, 0);
    return b->kind->refer ? refer(b, args, out, why) : ERR_OK;
}

void body_free(struct body *b)
{
    if (!b)
        return;
    ahead_free(b->ahead);
    form_free(b->form);
    buf_free(&b->input);
    buf_free(&b->unread);
    free(b);
}
