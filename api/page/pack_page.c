/* SPDX-License-Identifier: Apache-2.0 */
/* pack_page.c - a build tool that writes the page's files, gzipped, as the table page_files of page.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#define FILE_MAX (1u << 20)
#define GZIP_FORMAT 16 /* added to the window bits of deflateInit2 */

static void die(const char *what, const char *path)
{
    fprintf(stderr, "pack-page: %s %s\n", what, path);
    exit(1);
}

static size_t read_file(const char *path, unsigned char out[FILE_MAX])
{
    FILE  *file = fopen(path, "rb");
    size_t len = file ? fread(out, 1, FILE_MAX, file) : 0;

    if (!file || ferror(file) || len == FILE_MAX)
        die("cannot read all of", path);
    fclose(file);
    return len;
}

static void write_row(FILE *out, const char *path)
{
    static unsigned char plain[FILE_MAX], packed[FILE_MAX];
    const char          *slash = strrchr(path, '/');
    size_t               len = read_file(path, plain);
    z_stream             z = {.next_in = plain, .avail_in = (uInt)len, .next_out = packed, .avail_out = FILE_MAX};

    if (deflateInit2(&z, Z_BEST_COMPRESSION, Z_DEFLATED, MAX_WBITS + GZIP_FORMAT, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY) ||
        deflate(&z, Z_FINISH) != Z_STREAM_END)
        die("cannot compress", path);
    fprintf(out, "{\"%s\", \"%08lx-%zx\", (const unsigned char[]){", slash ? slash + 1 : path,
            crc32(0, plain, (uInt)len), len);
    for (size_t i = 0; i < z.total_out; i++)
        fprintf(out, "%s%u,", i % 32 ? "" : "\n", packed[i]);
    fprintf(out, "}, %lu, %zu},\n", z.total_out, len);
    deflateEnd(&z);
}

int main(int argc, char **argv)
{
    FILE *out = argc > 2 ? fopen(argv[1], "w") : NULL;

    if (!out)
        die("usage: pack-page OUT.c FILE..; cannot write", argc > 1 ? argv[1] : "");
    fputs("/* Written by pack-page. */\n#include \"api/page/page.h\"\nconst struct page_file page_files[] = {\n", out);
    for (int i = 2; i < argc; i++)
        write_row(out, argv[i]);
    fputs("{0}};\n", out);
    if (fclose(out))
        die("cannot write", argv[1]);
    return 0;
}
