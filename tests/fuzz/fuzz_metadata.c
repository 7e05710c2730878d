/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_metadata.c - reads the metadata of any bytes as an image, and writes it in each output format. It decodes no
 * pixels, and so covers these parsers much faster than fuzz_image. */
#include <stdint.h>
#include <string.h>

#include "kinds/image/run/metadata/exif.h"
#include "kinds/image/run/metadata/jpeg.h"
#include "kinds/image/run/metadata/png.h"
#include "kinds/image/run/metadata/webp.h"
#include "kinds/image/run/sniff.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Minimal encoder output: one tag, or one chunk of pixels. */
static const char tiff[] = "II*\0\x08\0\0\0\x01\0\0\x01\x03\0\x01\0\0\0\x08\0\0\0\0\0\0";
static const char webp[] = "RIFF\x14\0\0\0WEBPVP8L\x08\0\0\0\x2f\0\0\0\x10\0\0";

static void write_metadata(enum image_format to, const struct metadata *meta, const struct metadata_view *view)
{
    struct buf         head = {0}, tail = {0};
    struct webp_pixels pixels;
    unsigned char      file[sizeof tiff];

    memcpy(file, tiff, sizeof file);
    if (to == IMAGE_JPEG)
        jpeg_write_metadata(&head, meta, view, true);
    else if (to == IMAGE_PNG)
        png_write_metadata(&head, meta);
    else if (to == IMAGE_WEBP)
        webp_wrap(&head, &tail, (const unsigned char *)webp, sizeof webp - 1, meta, view, &pixels);
    else
        exif_write_tiff(&tail, file, sizeof file, meta);
    buf_free(&head);
    buf_free(&tail);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const enum image_format targets[] = {IMAGE_JPEG, IMAGE_PNG, IMAGE_WEBP, IMAGE_TIFF};
    struct metadata_view           view = {.width = 7, .height = 5, .x_dpi = 300, .y_dpi = 98.5, .is_moved = true};
    enum image_format              from;
    struct fault                   why;

    if (sniff_format(data, size, &from, &why))
        return 0;
    for (size_t i = 0; i < 2 * sizeof targets / sizeof *targets; i++) {
        struct metadata meta = {0};

        view.is_changed = view.is_recoloured = i % 2 == 0;
        metadata_read(&meta, from, data, size);
        metadata_update(&meta, from, targets[i / 2], &view);
        write_metadata(targets[i / 2], &meta, &view);
        metadata_free(&meta);
    }
    return 0;
}
