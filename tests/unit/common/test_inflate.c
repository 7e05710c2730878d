/* SPDX-License-Identifier: Apache-2.0 */
/* Compressed bodies, in pieces of any size. */
#include "common/inflate.h"

#include <string.h>
#include <zlib.h>

#include "common/buf.h"
#include "tests/unit/check.h"

#define TEXT_BYTES 300000
#define GZIP (MAX_WBITS + 16)
#define ZLIB MAX_WBITS
#define RAW (-MAX_WBITS)

static void pack(int bits, const char *text, size_t len, struct buf *out)
{
    z_stream z = {0};

    assert_int_equal(deflateInit2(&z, 6, Z_DEFLATED, bits, 8, Z_DEFAULT_STRATEGY), Z_OK);
    buf_reserve(out, deflateBound(&z, len) + 32);
    z.next_in = (Bytef *)text;
    z.avail_in = (uInt)len;
    z.next_out = (Bytef *)out->data + out->len;
    z.avail_out = (uInt)(out->cap - out->len);
    assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
    out->len += z.total_out;
    deflateEnd(&z);
}

/* Feeds in pieces of `step` bytes, reads as many at a time. */
static enum err unpack(const char *coding, const struct buf *packed, size_t step, struct buf *out, struct fault *why)
{
    struct unpacker *u = NULL;
    enum err         e = unpacker_new(coding, &u, why);
    size_t           got = 1;

    assert_true(e || u);
    for (size_t at = 0; at < packed->len && !e; at += step) {
        unpacker_feed(u, packed->data + at, packed->len - at < step ? packed->len - at : step);
        for (got = 1; got && !e; out->len += e ? 0 : got)
            e = unpacker_read(u, buf_reserve(out, step), step, &got, why);
    }
    if (!e)
        e = unpacker_end(u, why);
    unpacker_free(u);
    return e;
}

static void fill(char *text)
{
    for (size_t i = 0; i < TEXT_BYTES; i++)
        text[i] = (char)(i < TEXT_BYTES / 2 ? 'x' : i * i % 251);
}

static void coding__gives_the_body_whatever_its_form_and_pieces(void **state)
{
    static const struct {
        const char *coding;
        int         bits;
    } forms[] = {{"gzip", GZIP}, {" X-GZIP , identity", GZIP}, {"deflate", ZLIB}, {"Deflate", RAW}};
    static char text[TEXT_BYTES];

    (void)state;
    fill(text);
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
        for (size_t step = 1; step < 1000000; step *= 40) {
            struct buf   packed = {0}, out = {0};
            struct fault why;

            pack(forms[i].bits, text, sizeof text, &packed);
            assert_int_equal(unpack(forms[i].coding, &packed, step, &out, &why), ERR_OK);
            assert_int_equal(out.len, sizeof text);
            assert_memory_equal(out.data, text, sizeof text);
            buf_free(&packed);
            buf_free(&out);
        }
}

static void coding__reads_all_members_of_a_gzip_file(void **state)
{
    struct buf   packed = {0}, out = {0};
    struct fault why;

    (void)state;
    pack(GZIP, "one ", 4, &packed);
    pack(GZIP, "two", 3, &packed);
    assert_int_equal(unpack("gzip", &packed, 1, &out, &why), ERR_OK);
    assert_int_equal(out.len, 7);
    assert_memory_equal(out.data, "one two", 7);
    buf_free(&packed);
    buf_free(&out);
}

static void coding__refuses_what_is_cut_short_or_malformed(void **state)
{
    static const char *const names[] = {"gzip", "deflate"};

    (void)state;
    for (int i = 0; i < 2; i++) {
        struct buf   packed = {0}, out = {0};
        struct fault why;

        pack(i ? ZLIB : GZIP, "a few words", 11, &packed);
        packed.len--;
        assert_int_equal(unpack(names[i], &packed, 5, &out, &why), ERR_BODY);
        assert_non_null(strstr(why.detail, "cut short"));
        packed.data[packed.len - 1] ^= 1; /* of the checksum */
        packed.len++;
        assert_int_equal(unpack(names[i], &packed, 5, &out, &why), ERR_BODY);
        packed.data[packed.len - 2] ^= 1;
        buf_text(&packed, "more");
        assert_int_equal(unpack(names[i], &packed, 100, &out, &why), ERR_BODY);
        buf_free(&packed);
        buf_free(&out);
    }
}

static void coding__names_what_it_takes(void **state)
{
    struct unpacker *u = NULL;
    struct fault     why;

    (void)state;
    assert_int_equal(unpacker_new("br", &u, &why), ERR_MEDIA);
    assert_non_null(strstr(why.detail, "'br'"));
    assert_non_null(strstr(why.detail, CODINGS_ACCEPTED));
    assert_int_equal(unpacker_new("gzip, gzip", &u, &why), ERR_MEDIA);
    assert_int_equal(unpacker_new("identity", &u, &why), ERR_OK);
    assert_null(u);
    unpacker_free(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(coding__gives_the_body_whatever_its_form_and_pieces),
        cmocka_unit_test(coding__reads_all_members_of_a_gzip_file),
        cmocka_unit_test(coding__refuses_what_is_cut_short_or_malformed),
        cmocka_unit_test(coding__names_what_it_takes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
