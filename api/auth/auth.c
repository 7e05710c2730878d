/* SPDX-License-Identifier: Apache-2.0 */
/* auth.c - libcrypto for the hash, the comparison and the encryption. */
#include "api/auth/auth.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "api/auth/keyfile.h"
#include "common/buf.h"
#include "common/hex.h"
#include "common/log.h"
#include "common/sys/file_watch.h"

#define HEX_BYTES KEY_HASH_DIGITS
#define DIGEST_BYTES 32
#define MARK_BYTES KEY_MARK_BYTES
#define POSTPONED_MAX 3 /* so that a file that is rewritten all the time is read, too */

struct auth {
    int               count;
    struct key       *keys; /* owned */
    const char       *setting, *path;
    struct file_watch file;
    int               postponed; /* looks in a row that found the file still changing */
    bool              is_unread; /* the last read failed, perhaps for a cause that passes without a change of the file */
    unsigned          flags;     /* for keyfile_read */
};

static void digest(const struct digest_part *parts, int count, unsigned char raw[static DIGEST_BYTES])
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();

    if (!ctx || !EVP_DigestInit_ex(ctx, EVP_sha256(), NULL))
        abort(); /* no memory, or a libcrypto without SHA-256 */
    for (int i = 0; i < count; i++)
        EVP_DigestUpdate(ctx, parts[i].bytes, parts[i].len);
    EVP_DigestFinal_ex(ctx, raw, NULL);
    EVP_MD_CTX_free(ctx);
}

void digest_hex(const struct digest_part *parts, int count, char out[65])
{
    unsigned char raw[DIGEST_BYTES];

    digest(parts, count, raw);
    hex_write(out, raw, DIGEST_BYTES);
}

/* Another secret for each purpose, from the hash of a key. */
static void derive(const char *purpose, const char *hash, unsigned char out[static DIGEST_BYTES])
{
    digest((struct digest_part[]){{purpose, strlen(purpose)}, {hash, HEX_BYTES}}, 2, out);
}

static void session_mark(const char *hash, unsigned char out[static MARK_BYTES])
{
    unsigned char raw[DIGEST_BYTES];

    derive("millrace session mark", hash, raw);
    memcpy(out, raw, MARK_BYTES);
}

static void mark_keys(struct auth *a)
{
    for (int i = 0; i < a->count; i++)
        session_mark(a->keys[i].hash, a->keys[i].mark);
}

/* Reads the file; what was there before stays where that fails. */
static enum err read_keys(struct auth *a, struct fault *why)
{
    struct key *keys;
    int         count;
    enum err    e = keyfile_read(a->setting, a->path, a->flags, &keys, &count, why);

    if (e)
        return e;
    keys_free(a->keys, a->count);
    a->keys = keys;
    a->count = count;
    mark_keys(a);
    return ERR_OK;
}

enum err auth_load(const char *setting, const char *path, unsigned flags, struct auth **out, struct fault *why)
{
    struct auth *a = xcalloc(1, sizeof *a);
    enum err     e;

    a->setting = setting;
    a->path = path;
    a->flags = flags;
    e = file_watch_require(&a->file, setting, path, why);
    if (!e)
        e = read_keys(a, why);
    a->flags |= KEYFILE_MAY_BE_EMPTY; /* the last key can be revoked, too */
    if (e)
        auth_free(a);
    else
        *out = a;
    return e;
}

void auth_free(struct auth *a)
{
    if (!a)
        return;
    keys_free(a->keys, a->count);
    free(a);
}

void auth_look(struct auth *a)
{
    struct fault why;
    bool         has_changed, is_new;

    if (!a)
        return;
    /* A file that has just changed may be half written, and a line that is cut after its hash is an admin key. */
    has_changed = file_watch_poll(&a->file, a->path);
    if (has_changed && a->postponed < POSTPONED_MAX) {
        a->postponed++;
        return;
    }
    is_new = has_changed || a->postponed;
    if (!is_new && !a->is_unread)
        return;
    a->postponed = 0;
    a->is_unread = false;
    if (!read_keys(a, &why)) {
        log_event(EVENT_KEYS_READ, LOG_TEXT("path", a->path), LOG_INT("keys", a->count));
        return;
    }
    a->is_unread = !keyfile_keep_listed(a->path, a->flags, a->keys, &a->count);
    mark_keys(a);
    if (is_new)
        log_event(EVENT_KEYS_REFUSED, LOG_TEXT("reason", why.detail), LOG_INT("keys", a->count));
}

const struct key *auth_named(const struct auth *a, const char *name)
{
    for (int i = 0; i < a->count; i++)
        if (!strcmp(a->keys[i].name, name))
            return &a->keys[i];
    return NULL;
}

const struct key *auth_sender(const struct auth *a, const char *name, int64_t now_ms)
{
    for (const struct key *key = a->keys; key < a->keys + a->count; key++)
        if (!strcmp(key->name, name) && (!key->expires_ms || now_ms < key->expires_ms) &&
            (key->role == ROLE_SUBMIT || key->role == ROLE_ADMIN))
            return key;
    return NULL;
}

void auth_put_slots(const struct auth *a, struct buf *out)
{
    const char *before = "";

    buf_text(out, "{");
    for (int i = a->count - 1; i >= 0; i--) { /* keys with one name have the same value */
        if (!a->keys[i].slots)
            continue;
        buf_text(out, before);
        buf_json(out, a->keys[i].name);
        buf_printf(out, ":%lld", (long long)a->keys[i].slots);
        before = ",";
    }
    buf_printf(out, "}");
}

/* What follows "Bearer ", or NULL. */
static const char *bearer_key(const char *authorization)
{
    return authorization && !strncasecmp(authorization, "Bearer ", 7) ? authorization + 7 : NULL;
}

static bool is_key(const struct key *key, const void *text, size_t len)
{
    char hash[65];

    digest_hex(&(struct digest_part){text, len}, 1, hash);
    return CRYPTO_memcmp(hash, key->hash, HEX_BYTES) == 0;
}

const struct key *auth_find(const struct auth *a, const char *authorization)
{
    const char       *text = bearer_key(authorization);
    const struct key *found = NULL;
    char              hash[65];

    if (!text)
        return NULL;
    digest_hex(&(struct digest_part){text, strlen(text)}, 1, hash);
    /* All of them, whichever fits. The first digits are compared as one word: with a thousand keys, comparing them all
     * would take longer than the rest of a request. */
    for (int i = 0; i < a->count; i++)
        if (!memcmp(hash, a->keys[i].hash, sizeof(uint64_t)) && CRYPTO_memcmp(hash, a->keys[i].hash, HEX_BYTES) == 0)
            found = &a->keys[i];
    return found;
}

/* ---- ids that tell whose they are ------------------------------------------------------ */

#define TAG_DIGITS 8 /* the last of an id: the rest keeps it unique, and hard to guess */
#define TAG_AT (JOB_ID_BYTES - 1 - TAG_DIGITS)

static void make_tag(const char *name, char out[static 65])
{
    digest_hex((struct digest_part[]){{"millrace owner", 15}, {name, strlen(name)}}, 2, out);
    out[TAG_DIGITS] = 0;
}

void owned_id_new(const char *name, char out[JOB_ID_BYTES])
{
    char tag[65];

    job_id_new(out);
    if (!*name)
        return;
    make_tag(name, tag);
    memcpy(out + TAG_AT, tag, TAG_DIGITS);
}

bool owned_id_is_of(const char *name, const char *id)
{
    char tag[65];

    make_tag(name, tag);
    return job_id_is_valid(id) && id[14] == '7' && !strcmp(id + TAG_AT, tag);
}

const char *owned_id_name(const struct auth *a, const char *id)
{
    for (int i = 0; i < a->count; i++)
        if (*a->keys[i].name && owned_id_is_of(a->keys[i].name, id))
            return a->keys[i].name;
    return "";
}

/* ---- signatures ---------------------------------------------------------------------- */

/* Of the time, a full stop and the body, by the secret that this key has for it. */
static void put_signature(const struct key *key, const struct buf *signed_text, struct buf *out)
{
    unsigned char secret[DIGEST_BYTES], raw[DIGEST_BYTES];
    char          text[65];

    derive("millrace callback", key->hash, secret);
    hex_write(text, secret, DIGEST_BYTES);
    if (!HMAC(EVP_sha256(), text, HEX_BYTES, (const unsigned char *)signed_text->data, signed_text->len, raw, NULL))
        abort(); /* no memory, or a libcrypto without SHA-256 */
    hex_write(text, raw, DIGEST_BYTES);
    buf_printf(out, ",v1=%s", text);
    OPENSSL_cleanse(secret, sizeof secret);
}

void auth_sign(const struct auth *a, const char *name, int64_t now_s, const struct buf *body, struct buf *out)
{
    struct buf text = {0};

    buf_printf(&text, "%lld.", (long long)now_s);
    buf_append(&text, body->data, body->len);
    buf_printf(out, "t=%lld", (long long)now_s);
    for (int i = 0; i < a->count; i++)
        if (strcmp(a->keys[i].name, name) == 0)
            put_signature(&a->keys[i], &text, out);
    buf_free(&text);
}

/* ---- sessions ------------------------------------------------------------------------ */

/* Its bytes, in hex: the mark, the nonce, encrypted the end and the key, the tag. */
#define NONCE_BYTES 12
#define UNTIL_BYTES 8
#define TAG_BYTES 16
#define HEAD_BYTES (MARK_BYTES + NONCE_BYTES)
#define FRAME_BYTES (HEAD_BYTES + UNTIL_BYTES + TAG_BYTES)
#define SESSION_BYTES 1900 /* browsers keep cookies up to 4096 characters */

/* AES-256-GCM, under the head of the session, which carries the nonce. tag is written, or when opening compared. */
static bool cipher(bool is_sealing, const char *hash, const unsigned char *head, const unsigned char *in, int len,
                   unsigned char *out, unsigned char tag[static TAG_BYTES])
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    unsigned char   key[DIGEST_BYTES];
    int             got = 0, rest = 0;
    bool            is_good;

    derive("millrace session", hash, key);
    is_good = ctx && EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, key, head + MARK_BYTES, is_sealing) &&
              EVP_CipherUpdate(ctx, NULL, &got, head, HEAD_BYTES) && EVP_CipherUpdate(ctx, out, &got, in, len) &&
              (is_sealing || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag)) &&
              EVP_CipherFinal_ex(ctx, out + got, &rest) > 0 &&
              (!is_sealing || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag));
    EVP_CIPHER_CTX_free(ctx);
    OPENSSL_cleanse(key, sizeof key);
    return is_good;
}

bool session_seal(const char *authorization, int64_t until_ms, struct buf *out)
{
    const char   *text = bearer_key(authorization);
    size_t        len = text ? strlen(text) : 0, body = UNTIL_BYTES + len;
    unsigned char plain[SESSION_BYTES], sealed[SESSION_BYTES];
    char          hash[65];

    if (!text || FRAME_BYTES + len > SESSION_BYTES)
        return false;
    digest_hex(&(struct digest_part){text, len}, 1, hash);
    session_mark(hash, sealed);
    memcpy(plain, &until_ms, UNTIL_BYTES);
    memcpy(plain + UNTIL_BYTES, text, len);
    if (RAND_bytes(sealed + MARK_BYTES, NONCE_BYTES) != 1 ||
        !cipher(true, hash, sealed, plain, (int)body, sealed + HEAD_BYTES, sealed + HEAD_BYTES + body))
        abort(); /* no memory, or a libcrypto without AES */
    OPENSSL_cleanse(plain, sizeof plain);
    hex_put(out, sealed, FRAME_BYTES + len);
    return true;
}

const struct key *session_find(const struct auth *a, const char *session, int64_t now_ms)
{
    unsigned char     sealed[SESSION_BYTES], plain[SESSION_BYTES];
    size_t            len = session ? strspn(session, "0123456789abcdef") / 2 : 0, body = len - HEAD_BYTES - TAG_BYTES;
    int64_t           until_ms = 0;
    const struct key *found = NULL;

    if (len < FRAME_BYTES || len > SESSION_BYTES || session[2 * len])
        return NULL;
    hex_read(sealed, session, len);
    for (int i = 0; i < a->count && !found; i++) {
        const struct key *key = &a->keys[i];

        if (memcmp(key->mark, sealed, MARK_BYTES) != 0 ||
            !cipher(false, key->hash, sealed, sealed + HEAD_BYTES, (int)body, plain, sealed + HEAD_BYTES + body))
            continue;
        memcpy(&until_ms, plain, UNTIL_BYTES);
        if (now_ms < until_ms && (!key->expires_ms || now_ms < key->expires_ms) &&
            is_key(key, plain + UNTIL_BYTES, body - UNTIL_BYTES))
            found = key;
    }
    OPENSSL_cleanse(plain, sizeof plain);
    return found;
}
