/* SPDX-License-Identifier: Apache-2.0 */
/* request.c - packs the named arguments of a call into one MessagePack map, which its script sees as `request`. */
#include <string.h>

#include "common/store/internal.h"

enum : uint8_t { PACKED_NIL = 0xc0, PACKED_FALSE = 0xc2, PACKED_TRUE = 0xc3 };
enum : uint8_t { PACKED_STRING = 0xdb, PACKED_ARRAY = 0xdd, PACKED_MAP = 0xdf }; /* a length of 32 bits follows each */

static void pack_byte(struct buf *out, uint8_t byte) { buf_append(out, &byte, 1); }

static void pack_head(struct buf *out, uint8_t type, size_t len)
{
    const uint8_t head[] = {type, (uint8_t)(len >> 24), (uint8_t)(len >> 16), (uint8_t)(len >> 8), (uint8_t)len};

    buf_append(out, head, sizeof head);
}

static void pack_bytes(struct buf *out, const void *bytes, size_t len)
{
    pack_head(out, PACKED_STRING, len);
    buf_append(out, bytes, len);
}

void pack_chars(struct buf *out, const void *chars) { pack_bytes(out, chars, strlen(chars)); }

void pack_text(struct buf *out, const void *pointer) { pack_chars(out, *(const char *const *)pointer); }

void pack_store_item(struct buf *out, const void *store_item)
{
    const struct store_item *item = store_item;

    pack_head(out, PACKED_ARRAY, 2);
    pack_chars(out, item->id);
    pack_bytes(out, item->data, item->len);
}

static void pack_value(struct buf *out, const struct argument *a)
{
    char digits[INT_TEXT_BYTES];

    switch (a->type) {
    case ARGUMENT_TEXT:
        if (a->value)
            pack_chars(out, a->value);
        else
            pack_byte(out, PACKED_NIL);
        break;
    case ARGUMENT_INT:
        pack_bytes(out, digits, (size_t)(put_int(digits, a->number) - digits));
        break;
    case ARGUMENT_FLAG:
        pack_byte(out, a->number ? PACKED_TRUE : PACKED_FALSE);
        break;
    case ARGUMENT_LIST:
        pack_head(out, PACKED_ARRAY, (size_t)a->number);
        for (size_t i = 0; i < (size_t)a->number; i++)
            a->pack_item(out, (const char *)a->value + i * a->item_bytes);
        break;
    }
}

void pack_map(struct buf *out, const struct argument *arguments)
{
    size_t count = 0;

    while (arguments[count].name)
        count++;
    pack_head(out, PACKED_MAP, count);
    for (size_t i = 0; i < count; i++) {
        pack_chars(out, arguments[i].name);
        pack_value(out, &arguments[i]);
    }
}

struct call *call_request(struct store *s, enum script script, store_fn *fn, void *ctx,
                          const struct argument *arguments)
{
    struct call *c = call_new(s, script, fn, ctx);
    struct buf   request = {0};

    for (const struct argument *a = arguments; a->name; a++)
        if (strcmp(a->name, "id") == 0 && a->value)
            snprintf(c->subject, sizeof c->subject, "%s", (const char *)a->value);
        else if (strcmp(a->name, "verb") == 0)
            snprintf(c->verb, sizeof c->verb, "%s", (const char *)a->value);
    buf_reserve(&request, 256);
    pack_map(&request, arguments);
    call_bytes(c, request.data, request.len);
    buf_free(&request);
    return c;
}

void call_body(struct call *c, const char *name, const void *bytes, size_t len)
{
    call_text(c, name);
    call_bytes(c, bytes, len);
}
