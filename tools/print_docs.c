/* SPDX-License-Identifier: Apache-2.0 */
/* print_docs.c - prints the pages of docs/ that are tables of the code: print-docs PAGE. generate.py calls it. */
#include <stdio.h>
#include <string.h>

#include "common/config.h"
#include "common/log.h"
#include "kinds/image/spec/image.h"
#include "kinds/image/spec/ops.h"

static const char *const class_words[] = {
    [ERR_CLASS_NONE] = "",
    [ERR_CLASS_PERMANENT] = "fails for good",
    [ERR_CLASS_TRANSIENT] = "runs again, while attempts are left",
    [ERR_CLASS_LOSS] = "runs again, while losses are left",
};

static void print_settings(void)
{
    puts("# Settings\n"
         "\n"
         "The gateway and the workers read only environment variables. `--help` prints those of one program:\n"
         "\n"
         "<!-- not run: starts daemons -->\n"
         "```sh\n"
         "millrace-api --help\n"
         "MILLRACE_SLOTS=4 MILLRACE_MEMORY_MAX=8G millrace-worker\n"
         "```\n"
         "\n"
         "A program does not start if a name with the prefix `MILLRACE_` is not in this table, or if a value is out\n"
         "of bounds. Blanks around a value do not count, nor does the case of a word. Values in bytes, seconds or ms\n"
         "may be written as [sizes and durations](../guide/http.md#times-durations-and-sizes): `1.5G`, `512Mi`, `5m`, "
         "`1h30m`.\n"
         "\n"
         "Files of keys and commands may be saved by any editor: as UTF-8 or UTF-16, with or without a byte-order "
         "mark, with any\n"
         "line ends.\n"
         "\n"
         "| read by | program |\n"
         "|---|---|\n"
         "| api | the gateway |\n"
         "| worker | the worker |\n"
         "| both | gateway and worker |\n"
         "| client | `millrace` |\n"
         "\n"
         "This page is generated from `common/settings.def` by `tools/generate.py`.\n");
    config_print_markdown();
}

static void print_errors(void)
{
    puts("# Errors\n"
         "\n"
         "A refused request is answered with `application/problem+json`:\n"
         "\n"
         "```sh\n"
         "curl -s -X POST http://127.0.0.1:8080/jobs/spin\n"
         "# {...,\"status\":400,\"code\":\"bad-parameter\",\"detail\":\"seconds is missing: ...\"}\n"
         "```\n"
         "\n"
         "`code` is a row of this table; `detail` names the fault and its place. The `error` of a failed job has the\n"
         "same codes. The last column says what happens to a job if an attempt ends with the error.\n"
         "\n"
         "This page is generated from `common/err.def` and `subjects.def` by `tools/generate.py`.\n"
         "\n"
         "| code | status | meaning | the job |\n"
         "|---|---|---|---|");
    for (int e = ERR_OK + 1; e < ERR_COUNT; e++)
        printf("| `%s` | %d | %s | %s |\n", err_code(e), err_http(e), err_sentence(e), class_words[err_class(e)]);
    puts("\n"
         "## Subjects\n"
         "\n"
         "`detail` is for people. Where a program needs to tell the causes of one code apart, a refusal also has the\n"
         "member `subject`. More subjects may be added.\n"
         "\n"
         "| subject | with the code | what is wrong |\n"
         "|---|---|---|");
#define SUBJECT(name, general, subject, meaning) printf("| `%s` | `%s` | %s |\n", subject, err_code(ERR_##name), meaning);
#include "common/subjects.def"
#undef SUBJECT
}

static void print_metrics(void)
{
    puts("# Metrics\n"
         "\n"
         "Gateways answer `GET /metrics` in the Prometheus text format. So do workers with a\n"
         "`MILLRACE_PROBE_PORT`.\n"
         "\n"
         "```sh\n"
         "curl -s http://127.0.0.1:8080/metrics | grep '^millrace_broker_up'\n"
         "# millrace_broker_up 1\n"
         "```\n"
         "\n"
         "This page is generated from `common/metrics.def` by `tools/generate.py`.\n"
         "\n"
         "| name | kind | meaning |\n"
         "|---|---|---|");
#define METRIC(id, kind, name, sentence) printf("| `%s` | %s | %s |\n", name, #kind, sentence);
#include "common/metrics.def"
#undef METRIC
}

static void print_events(void)
{
    puts("# Events\n"
         "\n"
         "Each log line has an `event`. To see all failed jobs of a fleet that `./run up` started:\n"
         "\n"
         "<!-- not run: reads the logs of ./run up -->\n"
         "```sh\n"
         "grep -h '\"event\":\"job-failed\"' .millrace/log/*.log\n"
         "```\n"
         "\n"
         "[logs.md](../operate/logs.md) describes the other fields. If only some programs write an event, its meaning "
         "begins\n"
         "with their name.\n"
         "\n"
         "This page is generated from `common/events.def` by `tools/generate.py`.\n"
         "\n"
         "| event | level | meaning |\n"
         "|---|---|---|");
    for (int e = 0; e < EVENT_COUNT; e++)
        printf("| `%s` | %s | %s |\n", log_event_name((enum log_event)e), log_event_level((enum log_event)e),
               log_event_sentence((enum log_event)e));
}

static void print_image(void)
{
    puts("# Images\n"
         "\n"
         "```sh\n"
         "python3 tools/make_dataset.py photos      # draws some pictures for the example\n"
         "\n"
         "url=http://127.0.0.1:8080\n"
         "job=$(curl -s -X POST -T photos/oak.jpg \"$url/jobs/image?ops=rotate:90,fit:200,convert:webp\" | cut -d '\"' "
         "-f 4)\n"
         "curl -f -o oak.webp \"$url/jobs/$job/result?wait=30\"\n"
         "\n"
         "millrace map --ops fit:200 photos/herbs/ small/ || true      # a whole folder; one file of it is broken\n"
         "```\n"
         "\n"
         "The body is a JPEG, PNG, WebP, TIFF or GIF file. The result has the same format unless `convert` names "
         "another; a GIF\n"
         "becomes a PNG. [map.md](map.md) has more about folders.\n"
         "\n"
         "## Operations\n"
         "\n"
         "| operation | value | what it does |\n"
         "|---|---|---|");
    for (int i = 0; i < OP_COUNT; i++)
        printf("| `%s` | %s | %s |\n", image_op_rows[i].name, image_op_rows[i].value, image_op_rows[i].help);
    printf("\n"
           "- Separate operations with commas, without blanks. `N` means `NxN`. The `+` of a crop needs no escaping "
           "in a URL.\n"
           "- Operations are applied in order, with no compression in between. An invalid one gets 400 at submit.\n"
           "\n"
           "| parameter | meaning |\n"
           "|---|---|\n"
           "| `quality=N` | of a JPEG or WebP, 1 to 100 (default %d) |\n"
           "| `strip=1` | removes the metadata, except the colour profile |\n"
           "| `background=RRGGBB` | the sRGB colour (default `%s`) of the corners that a rotation opens, and behind "
           "transparent pixels in a JPEG result. An image with transparency gets transparent corners |\n"
           "\n"
           "## What is kept\n"
           "\n"
           "| | |\n"
           "|---|---|\n"
           "| orientation | the EXIF orientation is applied first, and the result is marked as upright |\n"
           "| pixels | quarter turns, flips and crops lose nothing visible in PNG, TIFF and lossless WebP (which "
           "stays lossless without `quality`) |\n"
           "| JPEG | quarter turns, flips and `strip` are lossless without `quality`, unless a side that moves to "
           "the left or top ends within a block of 8 or 16 pixels. Results are baseline, not progressive |\n"
           "| colours | the profile is kept, also across formats. CMYK becomes sRGB by its profile; Lab and YCbCr "
           "become RGB. `gray` uses the profile and then drops it. A PNG's `gAMA`, `cHRM` and `cICP` stay in a PNG, "
           "and become a profile in other formats |\n"
           "| resolution | unchanged, even by scaling. If the header and EXIF disagree, the header wins, except for "
           "a JPEG's 72 or 96 dpi. A WebP keeps it in EXIF, which `strip` removes |\n"
           "| extra bands | TIFF bands besides colour and alpha, such as infrared, stay in a TIFF. For other formats, "
           "`strip=1` drops them from a colour image |\n"
           "| metadata | EXIF with maker notes, XMP, IPTC, PNG texts and TIFF tags are copied if the new format "
           "supports them, with size, orientation and resolution updated |\n"
           "| thumbnails | embedded pictures are removed if the image changes, because they would show what a crop "
           "or blur hides. So are draw.io and Excalidraw sources, a thermal camera's temperatures, and named XMP "
           "regions that have moved |\n"
           "| georeference | a GeoTIFF keeps it. To move or scale its pixels, drop it with `strip=1` |\n"
           "| depth | in PNG and TIFF, 16 bits are kept, and 1 bit is kept through quarter turns, flips and crops |\n"
           "| other samples | a TIFF keeps 32-bit and signed samples, unless `gray`, `sharpen` or a slanted `rotate`"
           " needs a white point. Otherwise they become 16 bits. For floats, white is 1, or 255 if a sample exceeds "
           "16; for integers, the first of 255, 65535 and the type's maximum that no sample exceeds. Scaling and "
           "blurring use 24 bits of precision |\n"
           "\n"
           "## What is refused\n"
           "\n"
           "Files and images have [size limits](../reference/limits.md#jobs). These inputs fail with `bad-body` and "
           "the reason:\n"
           "\n"
           "- a damaged or truncated file (a crop may succeed if the damage comes after it);\n"
           "- several pages or frames, except a multi-picture JPEG, of which the first image is used;\n"
           "- without `strip=1`, a TIFF that would lose its georeference or extra bands;\n"
           "- another format, such as HEIC, AVIF, SVG, PDF, BMP or camera raw;\n"
           "- a TIFF with an ambiguous range of samples, such as floats up to 4095;\n"
           "- a TIFF with extra bands, if a TIFF result needs `gray`, `sharpen` or a slanted `rotate`, or if a gray "
           "image changes format;\n"
           "- ICCLab, ITULab, and CMYK with other than 8 or 16 bits;\n"
           "- an HDR PNG without a profile that would lose its `cICP`.\n"
           "\n"
           "Most images are processed line by line. A rotation (also by EXIF), `flip:v`, WebP, and `blur` or "
           "`sharpen` after\n"
           "another operation need the whole image in memory. If that exceeds three quarters of "
           "`MILLRACE_MEMORY_MAX`, the job\n"
           "fails with `out-of-memory`. If a file has over 65,535 rows, `crop` and `thumbnail` also hold the rows above "
           "their box.\n"
           "\n"
           "## How it works\n"
           "\n"
           "`millrace-exec-image` runs in a sandbox without network, files or other programs. Its libvips computes "
           "in one thread,\n"
           "and has only the loaders and savers of these formats, no plugins and no run-time code generation.\n"
           "\n"
           "This page is generated by `tools/generate.py`.\n",
           IMAGE_QUALITY, IMAGE_BACKGROUND);
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*print)(void);
    } pages[] = {{"settings", print_settings},
                 {"errors", print_errors},
                 {"metrics", print_metrics},
                 {"events", print_events},
                 {"image", print_image}};

    for (size_t i = 0; argc == 2 && i < sizeof pages / sizeof *pages; i++)
        if (!strcmp(argv[1], pages[i].name)) {
            pages[i].print();
            return 0;
        }
    fputs("usage: print-docs settings|errors|metrics|events|image\n", stderr);
    return 2;
}
