/* SPDX-License-Identifier: Apache-2.0 */
/* pack_page.c - a program of the build: makes C arrays of the files of the page, each compressed with gzip.
 *
 *   pack-page OUT.c FILE..
 *
 * page.h describes the table that it writes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#define FILE_MAX (1u << 20)
#define GZIP_HEAD 16 /* added to the window of deflateInit2: the head and tail of gzip around the data */

static void die(const char *what, const char *path)
{
    fprintf(stderr, "pack-page: %s %s\n", what, path);
    exit(1);
}

static size_t read_file(const char *path, unsigned char *out)
{
    FILE  *file = fopen(path, "rb");
    size_t len = 0;

    if (!file)
        die("cannot read", path);
    len = fread(out, 1, FILE_MAX, file);
    if (ferror(file) || len == FILE_MAX)
        die("cannot read all of", path);
    fclose(file);
    return len;
}

static size_t pack(unsigned char *bytes, size_t len, unsigned char *out, size_t room)
{
    z_stream z = {0};

    if (deflateInit2(&z, Z_BEST_COMPRESSION, Z_DEFLATED, MAX_WBITS + GZIP_HEAD, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY))
        die("no memory", "");
    z.next_in = bytes;
    z.avail_in = (uInt)len;
    z.next_out = out;
    z.avail_out = (uInt)room;
    if (deflate(&z, Z_FINISH) != Z_STREAM_END)
        die("cannot compress", "");
    deflateEnd(&z);
    return room - z.avail_out;
}

static void write_array(FILE *out, int number, const unsigned char *bytes, size_t len)
{
    fprintf(out, "static const unsigned char file_%d[] = {", number);
    for (size_t i = 0; i < len; i++)
        fprintf(out, "%s%u,", i % 32 ? "" : "\n", bytes[i]);
    fputs("\n};\n", out);
}

int main(int argc, char **argv)
{
    unsigned char *plain = malloc(FILE_MAX), *packed = malloc(FILE_MAX);
    char           row[512];
    size_t         table_len = 0;
    char          *table = calloc((size_t)argc, sizeof row);
    FILE          *out = argc > 2 ? fopen(argv[1], "w") : NULL;

    if (!out || !plain || !packed || !table)
        die("usage: pack-page OUT.c FILE..; cannot write", argc > 1 ? argv[1] : "");
    fputs("/* Written by pack-page. */\n#include \"api/page/page.h\"\n", out);
    for (int i = 2; i < argc; i++) {
        const char *slash = strrchr(argv[i], '/');
        size_t      len = read_file(argv[i], plain), packed_len = pack(plain, len, packed, FILE_MAX);

        write_array(out, i, packed, packed_len);
        table_len += (size_t)sprintf(table + table_len, "    {\"%.100s\", \"%08lx-%zx\", file_%d, %zu, %zu},\n",
                                     slash ? slash + 1 : argv[i], crc32(0, plain, (uInt)len), len, i, packed_len, len);
    }
    fprintf(out, "const struct page_file page_files[] = {\n%s    {0},\n};\n", table);
    if (fclose(out))
        die("cannot write", argv[1]);
    free(plain);
    free(packed);
    free(table);
    return 0;
}
