/* SPDX-License-Identifier: Apache-2.0 */
/* untar.c - a streaming tar parser. Metadata entries (long names, PAX records) are buffered in `meta` until they are
 * complete, and apply to the next entry. */
#include "common/sys/untar.h"

#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/sys/tar.h"
#include "common/sys/untar_tree.h"

#define ENTRIES_MAX 100000
#define PATH_BYTES 4096     /* the kernel's limit */
#define META_MAX (64 << 10) /* bytes of a long name or of PAX records */
#define SHOWN_MAX 120       /* bytes of a name quoted in an error */

struct header {
    char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], sum[8], type, link[100], magic[8];
    char user[32], group[32], major[8], minor[8], prefix[155], mtime_ns[12]; /* see tar_begin_exact_file */
};
_Static_assert(sizeof(struct header) == TAR_BLOCK, "the fields fill the block");

struct untar {
    const struct untar_callbacks *callbacks;
    void                         *ctx;
    char                          block[TAR_BLOCK]; /* the header being received */
    size_t                        have;
    uint64_t                      left;      /* remaining bytes of the entry's contents */
    size_t                        padding;   /* after the contents */
    bool                          is_file;   /* the contents belong to a file */
    char                          meta_type; /* type of the current metadata entry, or 0 */
    struct buf                    meta;
    char                         *path, *target; /* owned: from metadata, for the next entry; or NULL */
    uint64_t                      size;          /* from metadata, or UINT64_MAX */
    size_t                        count;
    struct untar_tree             tree;
    bool                          has_ended; /* a block of zeros was read */
};

struct untar *untar_new(const struct untar_callbacks *callbacks, void *ctx)
{
    struct untar *u = xcalloc(1, sizeof *u);

    u->callbacks = callbacks;
    u->ctx = ctx;
    u->size = UINT64_MAX;
    return u;
}

size_t untar_memory(const struct untar *u)
{
    return u->tree.memory + u->meta.cap + (u->path ? META_MAX : 0) + (u->target ? META_MAX : 0);
}

void untar_free(struct untar *u)
{
    if (!u)
        return;
    buf_free(&u->meta);
    untar_tree_free(&u->tree);
    free(u->path);
    free(u->target);
    free(u);
}

/* Parses octal digits or, if the first bit is set, a big-endian number. */
static bool read_number(const char *field, size_t len, uint64_t *out)
{
    uint64_t value = 0;
    size_t   i = 0;

    if (field[0] & (char)0x80) {
        for (i = 1; i < len; i++) {
            if (value >> 55)
                return false;
            value = value << 8 | (unsigned char)field[i];
        }
        *out = value;
        return field[0] == (char)0x80;
    }
    while (i < len && field[i] == ' ')
        i++;
    for (; i < len && field[i] >= '0' && field[i] <= '7'; i++)
        value = value << 3 | (uint64_t)(field[i] - '0');
    *out = value;
    return i == len || !field[i] || field[i] == ' ';
}

/* The checksum is the sum of all bytes, counting its own field as spaces. */
static bool has_valid_checksum(const struct header *h)
{
    const unsigned char *bytes = (const unsigned char *)h;
    const size_t         from = offsetof(struct header, sum), to = from + sizeof h->sum;
    uint64_t             stored, sum = 0;

    for (size_t i = 0; i < sizeof *h; i++)
        sum += i >= from && i < to ? ' ' : bytes[i];
    return read_number(h->sum, sizeof h->sum, &stored) && stored == sum;
}

static enum err refuse(const char *path, const char *what, struct fault *why)
{
    return fault_set(why, ERR_BODY, "the archive has '%.*s', %s", SHOWN_MAX, path, what);
}

/* Removes "." and doubled slashes in place. Returns false if the path is absolute, contains "..", or is too long. */
static bool normalize_path(char *path)
{
    char *to = path;

    if (*path == '/' || strlen(path) >= PATH_BYTES)
        return false;
    for (char *from = path; *from;) {
        size_t len = strcspn(from, "/");
        char  *next = from + len + (from[len] == '/');

        if (len == 2 && from[0] == '.' && from[1] == '.')
            return false;
        if (len && !(len == 1 && from[0] == '.')) {
            if (to != path)
                *to++ = '/';
            memmove(to, from, len);
            to += len;
        }
        from = next;
    }
    *to = '\0';
    return true;
}

#define REPACK "unpack it, and send a plain tar of its files (tar -cf)"

/* Explains why the body is not a tar archive, judging by its first bytes. */
static enum err refuse_body(const char *start, size_t len, struct fault *why)
{
    static const struct {
        const char *magic, *what;
    } formats[] = {
        {"\x1f\x8b", "compressed with gzip (.tar.gz): send it with 'Content-Encoding: gzip', or decompress it"},
        {"PK\3\4", "a zip file: " REPACK},
        {"PK\5\6", "a zip file: " REPACK},
        {"7z\xbc\xaf", "a 7z file: " REPACK},
        {"Rar!\x1a", "a rar file: " REPACK},
        {"BZh", "compressed with bzip2 (.tar.bz2): decompress it first"},
        {"\3757zXZ", "compressed with xz (.tar.xz): decompress it first"},
        {"\x28\xb5\x2f\xfd", "compressed with zstd (.tar.zst): decompress it first"},
        {"\x04\x22\x4d\x18", "compressed with lz4 (.tar.lz4): decompress it first"},
    };

    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        if (len >= strlen(formats[i].magic) && memcmp(start, formats[i].magic, strlen(formats[i].magic)) == 0)
            return fault_set(why, ERR_BODY, "the body is not a tar archive, but %s", formats[i].what);
    return fault_set(why, ERR_BODY, "the body is not a tar archive%s; a single file is sent with ?name=FILE",
                     len < TAR_BLOCK ? ", or one that is cut short" : "");
}

/* Parses records of the form "LEN KEY=VALUE\n". */
static enum err read_pax(struct untar *u, struct fault *why)
{
    char *at = u->meta.data, *end = at + u->meta.len;

    while (at < end) {
        char         *key;
        unsigned long len = strtoul(at, &key, 10);
        char         *value = *key == ' ' ? memchr(key, '=', (size_t)(end - key)) : NULL;

        if (!value || len < (size_t)(value - at) + 2 || len > (size_t)(end - at) || at[len - 1] != '\n')
            return fault_set(why, ERR_BODY, "the archive has PAX records that cannot be read");
        at[len - 1] = '\0';
        *value++ = '\0';
        if (strcmp(key + 1, "path") == 0) {
            free(u->path);
            u->path = xstrdup(value);
        } else if (strcmp(key + 1, "linkpath") == 0) {
            free(u->target);
            u->target = xstrdup(value);
        } else if (strcmp(key + 1, "size") == 0) {
            u->size = strtoull(value, NULL, 10);
        } else if (strncmp(key + 1, "GNU.sparse", 10) == 0) {
            return fault_set(why, ERR_BODY, "the archive has a sparse file; make it without --sparse");
        }
        at += len;
    }
    return ERR_OK;
}

static enum err apply_meta(struct untar *u, struct fault *why)
{
    char     meta_type = u->meta_type;
    enum err e = ERR_OK;

    buf_append(&u->meta, "", 1);
    u->meta.len--;
    if (meta_type == 'x') {
        e = read_pax(u, why);
    } else if (meta_type == 'L') {
        free(u->path);
        u->path = xstrdup(u->meta.data);
    } else if (meta_type == 'K') {
        free(u->target);
        u->target = xstrdup(u->meta.data);
    }
    u->meta.len = 0;
    u->meta_type = 0;
    return e;
}

/* True for entry types whose contents describe the next entry. */
static bool is_meta(char type) { return type && strchr("xgLK", type); }

static enum err fill_entry(struct untar *u, const struct header *h, struct untar_entry *out, struct fault *why)
{
    uint64_t mode = 0, mtime = 0, ns = 0;

    switch (h->type) {
    case '\0':
    case '0':
    case '7':
        out->type = out->path[strlen(out->path) - 1] == '/' ? UNTAR_FOLDER : UNTAR_FILE;
        break;
    case '1':
        out->type = UNTAR_HARD_LINK;
        break;
    case '2':
        out->type = UNTAR_LINK;
        break;
    case '5':
        out->type = UNTAR_FOLDER;
        break;
    default:
        return refuse(out->path, "which is neither a file, a folder nor a link", why);
    }
    if (!normalize_path(u->path))
        return refuse(out->path, "a name that is absolute, has '..' in it, or is too long", why);
    if (out->type == UNTAR_HARD_LINK && (!normalize_path(u->target) || !*u->target))
        return refuse(out->path, "a link that leads out of the folder", why);
    out->target = out->type == UNTAR_LINK || out->type == UNTAR_HARD_LINK ? u->target : NULL;
    if (!read_number(h->mode, sizeof h->mode, &mode))
        mode = 0644;
    out->is_executable = mode & 0111;
    out->closed = tar_closed((mode_t)mode);
    out->mtime = read_number(h->mtime, sizeof h->mtime, &mtime) && mtime <= UINT32_MAX ? (uint32_t)mtime : 0;
    out->mtime_ns = read_number(h->mtime_ns, sizeof h->mtime_ns, &ns) && ns < 1000000000 ? (uint32_t)ns : 0;
    return ERR_OK;
}

/* Takes path and link target from the header, unless metadata has set them. */
static void read_names(struct untar *u, const struct header *h)
{
    struct buf path = {0};
    bool       has_prefix = memcmp(h->magic, "ustar\0", 6) == 0 && h->prefix[0];

    if (!u->path) {
        if (has_prefix)
            buf_printf(&path, "%.*s/", (int)strnlen(h->prefix, sizeof h->prefix), h->prefix);
        buf_append(&path, h->name, strnlen(h->name, sizeof h->name));
        u->path = buf_detach(&path);
    }
    if (!u->target)
        u->target = strndup(h->link, sizeof h->link);
}

static void clear_names(struct untar *u)
{
    free(u->path);
    free(u->target);
    u->path = u->target = NULL;
    u->size = UINT64_MAX;
}

static enum err enter(struct untar *u, const struct untar_entry *entry, struct fault *why)
{
    const char *flaw = untar_tree_add(&u->tree, entry);

    if (flaw)
        return refuse(entry->path, flaw, why);
    if (entry->type == UNTAR_HARD_LINK && strcmp(entry->path, entry->target) == 0) /* GNU tar, for a file named twice */
        return ERR_OK;
    return u->callbacks->begin ? u->callbacks->begin(u->ctx, entry, why) : ERR_OK;
}

static enum err begin_entry(struct untar *u, const struct header *h, uint64_t size, struct fault *why)
{
    struct untar_entry entry = {0};
    enum err           e;

    read_names(u, h);
    entry.path = u->path;
    if (!*entry.path)
        return refuse("", "an entry without a name", why);
    if (++u->count > ENTRIES_MAX)
        return fault_set(why, ERR_BODY, "the archive has more than %d entries", ENTRIES_MAX);
    e = fill_entry(u, h, &entry, why);
    u->is_file = !e && entry.type == UNTAR_FILE;
    entry.size = u->is_file ? size : 0;
    if (!u->is_file)
        u->left = u->padding = 0; /* only files have contents, whatever the size field holds */
    if (!e && !*entry.path && entry.type != UNTAR_FOLDER)
        e = refuse(".", "which is not a valid file name", why);
    if (!e && *entry.path)
        e = enter(u, &entry, why);
    clear_names(u);
    return e;
}

static enum err end_contents(struct untar *u, struct fault *why)
{
    bool was_file = u->is_file;

    u->is_file = false;
    if (u->meta_type)
        return apply_meta(u, why);
    return was_file && u->callbacks->end ? u->callbacks->end(u->ctx, why) : ERR_OK;
}

static enum err read_header(struct untar *u, struct fault *why)
{
    const struct header *h = (const struct header *)u->block;
    static const char    zeros[TAR_BLOCK];
    uint64_t             size = 0;
    enum err             e = ERR_OK;

    if (memcmp(u->block, zeros, sizeof zeros) == 0) {
        u->has_ended = true;
        return ERR_OK;
    }
    if (!has_valid_checksum(h) || !read_number(h->size, sizeof h->size, &size))
        return u->count ? fault_set(why, ERR_BODY, "the archive is damaged after entry number %zu", u->count)
                        : refuse_body(u->block, sizeof u->block, why);
    if (u->size != UINT64_MAX && !is_meta(h->type))
        size = u->size;
    if (size > INT64_MAX)
        return refuse(h->name, "with a size that no file has", why);
    u->left = size;
    u->padding = (size_t)((TAR_BLOCK - size % TAR_BLOCK) % TAR_BLOCK);
    u->meta_type = is_meta(h->type) ? h->type : 0;
    if (u->meta_type && size > META_MAX)
        return fault_set(why, ERR_BODY, "the archive has a name or PAX records of more than %d bytes", META_MAX);
    if (!u->meta_type)
        e = begin_entry(u, h, size, why);
    return e || u->left ? e : end_contents(u, why);
}

static enum err read_contents(struct untar *u, const char *bytes, size_t len, struct fault *why)
{
    enum err e = ERR_OK;

    u->left -= len;
    if (u->meta_type)
        buf_append(&u->meta, bytes, len);
    else if (u->is_file && u->callbacks->bytes)
        e = u->callbacks->bytes(u->ctx, bytes, len, why);
    return e || u->left ? e : end_contents(u, why);
}

enum err untar_feed(struct untar *u, const char *bytes, size_t len, struct fault *why)
{
    enum err e = ERR_OK;

    while (len && !e && !u->has_ended) {
        size_t part = len;

        if (u->left) {
            part = part < u->left ? part : (size_t)u->left;
            e = read_contents(u, bytes, part, why);
        } else if (u->padding) {
            part = part < u->padding ? part : u->padding;
            u->padding -= part;
        } else {
            part = part < sizeof u->block - u->have ? part : sizeof u->block - u->have;
            memcpy(u->block + u->have, bytes, part);
            u->have = (u->have + part) % sizeof u->block;
            if (!u->have)
                e = read_header(u, why);
        }
        bytes += part;
        len -= part;
    }
    return e;
}

enum err untar_end(const struct untar *u, struct fault *why)
{
    if (u->have && !u->count)
        return refuse_body(u->block, u->have, why);
    if (u->left || u->have || u->meta_type)
        return fault_set(why, ERR_BODY, "the archive is cut short");
    return u->count ? ERR_OK : fault_set(why, ERR_BODY, "the archive has no files");
}
