/* SPDX-License-Identifier: Apache-2.0 */
/* print_docs.c - prints the pages of docs/ that are tables of the code: print-docs PAGE. */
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
         "may be written as [sizes and durations](../guide/http.md#times-durations-and-sizes): `1.5G`, `512Mi`, `5m`, `1h30m`.\n"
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
         "This page is generated from `common/settings.def` by `build/release/print-docs settings`.\n");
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
         "This page is generated from `common/err.def` by `build/release/print-docs errors`.\n"
         "\n"
         "| code | status | meaning | the job |\n"
         "|---|---|---|---|");
    for (int e = ERR_OK + 1; e < ERR_COUNT; e++)
        printf("| `%s` | %d | %s | %s |\n", err_code(e), err_http(e), err_sentence(e), class_words[err_class(e)]);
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
         "This page is generated from `common/metrics.def` by `build/release/print-docs metrics`.\n"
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
         "[logs.md](../operate/logs.md) describes the other fields. If only some programs write an event, its meaning begins\n"
         "with their name.\n"
         "\n"
         "This page is generated from `common/events.def` by `build/release/print-docs events`.\n"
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
           "- At most 16 operations, separated by commas, without blanks. `N` stands for `NxN`. The `+` of a crop may "
           "stand in a\n"
           "  URL.\n"
           "- They are done in the given order and in one pass: nothing is compressed in between.\n"
           "- A wrong operation is refused at submit with 400, which names its number and text.\n"
           "\n"
           "| parameter | meaning |\n"
           "|---|---|\n"
           "| `quality=N` | of a JPEG or WebP, 1 to 100 (%d) |\n"
           "| `strip=1` | leaves out the metadata, except the colour profile |\n"
           "| `background=RRGGBB` | the colour in corners that a rotation opens, and behind transparent pixels if the "
           "result is a JPEG (`%s`). An image with transparency gets transparent corners |\n"
           "\n"
           "## What is kept\n"
           "\n"
           "| | |\n"
           "|---|---|\n"
           "| orientation | the turn that EXIF asks for is done before the first operation. The result says that it is "
           "upright |\n"
           "| pixels | quarter turns, flips and crops lose nothing visible in PNG, TIFF and lossless WebP (which stays "
           "lossless without `quality`) |\n"
           "| JPEG | with only quarter turns, flips and `strip`, and without `quality`, the image is not decoded: its "
           "coefficients are moved, and four turns give the same image. If a side that moves to the left or top ends "
           "within a block of 8 or 16 pixels, the image is decoded and encoded as usual. Every resulting JPEG is a "
           "baseline one, not progressive |\n"
           "| colours | a profile stays with its pixels, in another format too. CMYK becomes sRGB by the profile of "
           "its file; Lab and YCbCr become RGB. `gray` goes by the profile, and its result needs none. The gamma and "
           "primaries of a PNG (`gAMA`, `cHRM`, `cICP`) stay in a PNG, and become a profile elsewhere. `background` is "
           "a colour of sRGB, whatever the profile |\n"
           "| resolution | that of the input, also after scaling; none if it has none. If the file's head and its EXIF "
           "disagree, the head counts, unless it is a JPEG's 72 or 96 dpi. A WebP has it in EXIF, which `strip` "
           "removes |\n"
           "| further bands | those of a TIFF that are neither colour nor alpha, such as infrared, stay in a TIFF. In "
           "other formats a colour image loses them |\n"
           "| metadata | EXIF with maker notes, XMP, IPTC, texts of PNG and tags of TIFF, byte for byte, if the new "
           "format has a place for them. Their sizes, orientation and resolution become those of the result |\n"
           "| thumbnails | and all other pictures in the metadata are removed if an operation changes the image. They "
           "would show what a crop or a blur has taken away. So are the drawing itself in a PNG of draw.io or "
           "Excalidraw, the temperatures of a heat camera, and areas with names in XMP once what they name has moved |\n"
           "| place on a map | that of a GeoTIFF's pixels is kept until they move or are scaled; it would be wrong then "
           "|\n"
           "| depth | 1 bit stays 1 bit in PNG and TIFF if there are only quarter turns, flips and crops. 16 bits stay "
           "16 bits in PNG and TIFF |\n"
           "| other samples | a TIFF keeps samples of 32 bits and signed ones, unless `gray`, `sharpen` or a "
           "slanted `rotate` must know what white is. Otherwise they become 16 bits. White is then 1 for "
           "floating-point samples, or 255 if one is over 16; for others it is 255, 65535 or the greatest number of "
           "their type, the first that none exceeds. Scaling and blurring compute them with 24 bits of "
           "precision |\n"
           "\n"
           "## What is refused\n"
           "\n"
           "| what | answer |\n"
           "|---|---|\n"
           "| a file over %u MiB | 413 |\n"
           "| an image over %d megapixels, by its head, or an operation that would make one | the job fails with "
           "`bad-body` or `bad-parameter`, before a pixel is decoded |\n"
           "| a file of several pages or frames, damaged or cut short | the job fails with `bad-body` and the reason "
           "|\n"
           "| another format, such as HEIC, AVIF, SVG, PDF, BMP or a camera's raw file | the job fails with "
           "`bad-body`, its name and a way to convert it |\n"
           "| a TIFF whose samples could mean anything, such as floating-point ones up to 4095 | the job fails with "
           "`bad-body` and their range |\n"
           "| a TIFF with further bands, if the result is a TIFF and needs `gray`, `sharpen` or a slanted `rotate`, or "
           "if a gray one goes into another format; ICCLab, ITULab, and CMYK of other samples than 8 or 16 bits; an "
           "HDR PNG without a profile that would lose its `cICP` | the job fails with `bad-body` and what to do "
           "instead |\n"
           "| an image that does not fit into three quarters of `MILLRACE_MEMORY_MAX`, if it must be in memory as a "
           "whole | the job fails with `out-of-memory` |\n"
           "\n"
           "- A crop may succeed if the damage comes after it. Of an animated PNG, and of a JPEG with more pictures "
           "after the first,\n"
           "  the first image is taken.\n"
           "- In memory as a whole are images with a turn (also EXIF's) or `flip:v`, WebP, and those with a `blur` or "
           "`sharpen`\n"
           "  after another operation. All others are read line by line.\n"
           "\n"
           "## How it works\n"
           "\n"
           "`millrace-exec-image` computes images in the same jail as all jobs: no network, no files, no other "
           "programs. libvips may\n"
           "start threads there, but only one computes. It has only the loaders and savers of these formats, no "
           "plugins, and does\n"
           "not generate code at run time.\n"
           "\n"
           "This page is printed by `build/release/print-docs image`.\n",
           IMAGE_QUALITY, IMAGE_BACKGROUND, IMAGE_FILE_MAX >> 20, IMAGE_PIXELS_MAX / 1000000);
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
