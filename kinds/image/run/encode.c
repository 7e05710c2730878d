/* SPDX-License-Identifier: Apache-2.0 */
/* encode.c - images to files. This is where all that was asked for gets computed. */
#include "kinds/image/run/pipeline.h"

#include <math.h>
#include <string.h>

#include "kinds/image/run/metadata/exif.h"
#include "kinds/image/run/metadata/jpeg.h"
#include "kinds/image/run/metadata/png.h"
#include "kinds/image/run/metadata/webp.h"

#define WEBP_BYTES_PER_PIXEL 16 /* libwebp holds the whole image, its planes, and what it tries */
#define TIFF_BYTES_FACTOR 1     /* its writer goes back and forth in the file, which is in memory therefore */

static const struct {
    int side_max; /* pixels; 0: as many as there may be */
} bounds[IMAGE_FORMAT_COUNT] = {[IMAGE_JPEG] = {65500}, [IMAGE_WEBP] = {16383}};

static enum err check_bounds(struct pipeline *p)
{
    int most = bounds[p->to].side_max;

    if (most && (p->width > most || p->height > most))
        return fault_set(&p->task->why, ERR_PARAM, "a result of %d x %d pixels is more than %s can hold, which is %d",
                         p->width, p->height, image_format_name(p->to), most);
    return ERR_OK;
}

/* libwebp takes an image whole. It is made before, because libvips' writer for it never lets go of an image that fails
 * under its hands, nor of all that this is made from: libvips 8.14. */
static enum err make_room(struct pipeline *p)
{
    double   bytes = (double)p->width * p->height * WEBP_BYTES_PER_PIXEL;
    enum err e;

    if (p->to == IMAGE_TIFF)
        return pipeline_afford(p, TIFF_BYTES_FACTOR * (double)VIPS_IMAGE_SIZEOF_IMAGE(p->image));
    if (p->to != IMAGE_WEBP)
        return ERR_OK;
    e = pipeline_afford(p, bytes);
    if (!e)
        e = pipeline_gather(p);
    return e ? e : pipeline_afford(p, bytes);
}

/* ---- notes ---------------------------------------------------------------- */

static void *list_field(VipsImage *image, const char *name, GValue *value, void *names)
{
    (void)image, (void)value;
    if (strcmp(name, VIPS_META_ICC_NAME) != 0 && !g_str_has_prefix(name, "vips-")) /* notes of its own, to itself */
        g_ptr_array_add(names, g_strdup(name));
    return NULL;
}

/* libvips would write anew what it has understood. It gets the profile alone, and an image of its own: metadata may be
 * shared. */
static enum err forget(struct pipeline *p)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    enum err   e = pipeline_step(p, vips_copy(p->image, &p->next, NULL));

    if (!e)
        vips_image_map(p->image, list_field, names);
    for (guint i = 0; i < names->len; i++)
        vips_image_remove(p->image, g_ptr_array_index(names, i));
    g_ptr_array_free(names, TRUE);
    return e;
}

/* The profile that the result gets. A PNG must not have one for other colours than its own. */
static void take_profile(const struct pipeline *p, struct buf *out)
{
    const void *profile;
    size_t      len;

    out->len = 0;
    if (p->to == IMAGE_PNG && (!pipeline_has_profile(p) || (p->has_made_profile && pipeline_keeps_gamma(p))))
        return;
    if (vips_image_get_typeof(p->image, VIPS_META_ICC_NAME) &&
        !vips_image_get_blob(p->image, VIPS_META_ICC_NAME, &profile, &len))
        buf_append(out, profile, len);
}

/* What the file said, true for the new image. The resolution is the file's own: libvips makes one up if it has none. */
static void collect(const struct pipeline *p, struct metadata *meta, struct metadata_view *view)
{
    metadata_read(meta, p->from, p->file->bytes, p->file->len);
    metadata_resolution(meta, p->is_on_side, view);
    metadata_update(meta, p->from, p->to, view);
    if (p->task->args->integer[ARG_STRIP])
        metadata_strip(meta);
    if (p->to == IMAGE_TIFF && !view->x_dpi) /* its way to say nothing: without the tags, some readers take 1 dpi */
        view->x_dpi = view->y_dpi = 1;
    if (p->to == IMAGE_TIFF || (p->to == IMAGE_WEBP && !p->task->args->integer[ARG_STRIP] &&
                                (!view->is_unitless || view->x_dpi != view->y_dpi)))
        exif_add_resolution(&meta->exif, view); /* these have no other place for it */
    take_profile(p, &meta->profile);
}

/* ---- pixels --------------------------------------------------------------- */

/* A JPEG has no transparency: the background shows. */
static enum err flatten(struct pipeline *p)
{
    double           ink[3];
    VipsArrayDouble *background;
    int              count;
    enum err         e;

    if (p->to != IMAGE_JPEG || !vips_image_hasalpha(p->image))
        return ERR_OK;
    count = pipeline_background(p, ink, p->image->Bands > 3 ? 3 : p->image->Bands - 1);
    background = vips_array_double_new(ink, count);
    e = pipeline_step(p, vips_flatten(p->image, &p->next, "background", background, NULL));
    vips_area_unref(VIPS_AREA(background));
    return e;
}

/* A file on its way out, whose notes take the place of some of its first bytes. */
struct stream {
    struct outlet              *outlet;
    const struct buf           *meta;
    const struct metadata_view *view;
    struct buf                  held; /* the first bytes from libvips, until the head is complete */
    bool                        is_png, has_begun;
};

/* The head of a JPEG is all in the first block that libvips writes: it has thousands of bytes, or is the only one.
 * That of a PNG ends with the first chunk of pixels, and may take several. */
static enum err begin(struct stream *s)
{
    const unsigned char *bytes = (const unsigned char *)s->held.data;
    struct buf           png_head = {0};
    const struct buf    *head = s->is_png ? &png_head : s->meta;
    size_t               skip = s->is_png ? png_rewrite_head(&png_head, bytes, s->held.len, s->meta, s->view)
                                          : jpeg_skip_head(bytes, s->held.len);
    enum err             e = ERR_OK;

    s->has_begun = !s->is_png || skip > 0;
    if (s->has_begun)
        e = outlet_write(s->outlet, head->data, head->len);
    if (s->has_begun && !e)
        e = outlet_write(s->outlet, bytes + skip, s->held.len - skip);
    buf_free(&png_head);
    return e;
}

static gint64 on_write(VipsTargetCustom *target, const void *bytes, gint64 len, void *ctx)
{
    struct stream *s = ctx;

    (void)target;
    if (s->has_begun)
        return outlet_write(s->outlet, bytes, (size_t)len) ? -1 : len;
    buf_append(&s->held, bytes, (size_t)len);
    return begin(s) ? -1 : len;
}

/* JPEG and PNG go out while they are made. */
static int save_stream(struct pipeline *p, struct outlet *outlet, int quality, const struct metadata *meta,
                       const struct metadata_view *view)
{
    VipsTarget   *target = VIPS_TARGET(vips_target_custom_new());
    struct buf    head = {0};
    struct stream s = {.outlet = outlet, .meta = &head, .view = view, .is_png = p->to == IMAGE_PNG};
    int           rc;

    g_signal_connect(target, "write", G_CALLBACK(on_write), &s);
    if (s.is_png) {
        png_write_metadata(&head, meta);
        vips_image_remove(p->image, VIPS_META_ICC_NAME); /* it is among the notes: libpng drops some without a word */
        rc = vips_pngsave_target(p->image, target, "bitdepth", pipeline_depth(p), NULL);
    } else {
        jpeg_write_metadata(&head, meta, view, true);
        rc = vips_jpegsave_target(p->image, target, "Q", quality, "strip", TRUE, NULL);
    }
    if (!rc && !s.has_begun) {
        vips_error("millrace", "the encoder wrote no pixels");
        rc = -1;
    }
    g_object_unref(target);
    buf_free(&s.held);
    buf_free(&head);
    return rc;
}

static int make_tiff(struct pipeline *p, void **bytes, size_t *len)
{
    if (pipeline_is_bilevel(p)) /* as scanners and fax machines do it */
        return vips_tiffsave_buffer(p->image, bytes, len, "compression", VIPS_FOREIGN_TIFF_COMPRESSION_CCITTFAX4,
                                    "bitdepth", 1, "miniswhite", TRUE, "resunit", VIPS_FOREIGN_TIFF_RESUNIT_INCH, NULL);
    return vips_tiffsave_buffer(p->image, bytes, len, "compression", VIPS_FOREIGN_TIFF_COMPRESSION_DEFLATE, "predictor",
                                VIPS_FOREIGN_TIFF_PREDICTOR_HORIZONTAL, "resunit", VIPS_FOREIGN_TIFF_RESUNIT_INCH,
                                NULL);
}

static int write_parts(struct outlet *outlet, const struct buf *head, const void *bytes, size_t len,
                       const struct buf *tail)
{
    if (outlet_write(outlet, head->data, head->len) || outlet_write(outlet, bytes, len) ||
        outlet_write(outlet, tail->data, tail->len))
        return -1;
    return 0;
}

/* WebP and TIFF are there as a whole before they go out. */
static int save_webp(struct pipeline *p, struct outlet *outlet, int quality, const struct metadata *meta,
                     const struct metadata_view *view)
{
    bool               is_lossless = p->is_lossless && isnan(p->task->args->real[ARG_QUALITY]);
    struct buf         head = {0}, tail = {0};
    struct webp_pixels pixels;
    void              *bytes = NULL;
    size_t             len = 0;
    int rc = vips_webpsave_buffer(p->image, &bytes, &len, "Q", quality, "lossless", is_lossless, "strip", TRUE, NULL);

    if (!rc) /* libvips 8.14 writes EXIF of its own in spite of strip: only the pixels are taken */
        rc = webp_wrap(&head, &tail, bytes, len, meta, view, &pixels)
                 ? write_parts(outlet, &head, (const char *)bytes + pixels.at, pixels.len, &tail)
                 : -1;
    buf_free(&head);
    buf_free(&tail);
    g_free(bytes);
    return rc;
}

static int save_tiff(struct pipeline *p, struct outlet *outlet, const struct metadata *meta)
{
    struct buf head = {0}, tail = {0};
    void      *bytes = NULL;
    size_t     len = 0;
    int        rc = make_tiff(p, &bytes, &len);

    if (!rc) {
        pipeline_label_bands(p, bytes, len);
        exif_write_tiff(&tail, bytes, len, meta);
        rc = write_parts(outlet, &head, bytes, len, &tail);
    }
    buf_free(&tail);
    g_free(bytes);
    return rc;
}

#define BIT(op) (1u << (op))
#define MOVING (BIT(OP_ROTATE) | BIT(OP_FLIP) | BIT(OP_CROP) | BIT(OP_THUMBNAIL))

/* Whether the plan has any of these operations. */
static bool has_any(const struct image_plan *plan, unsigned ops)
{
    int i = 0;

    while (i < plan->count && !(BIT(plan->ops[i].code) & ops))
        i++;
    return i < plan->count;
}

static bool is_moved(const struct pipeline *p) { return p->is_turned || has_any(p->plan, MOVING); }

static bool is_scaled(const struct pipeline *p) { return p->width != p->file_columns || p->height != p->file_rows; }

static enum err check_georeference(const struct pipeline *p)
{
    if (p->from != IMAGE_TIFF || p->task->args->integer[ARG_STRIP] || !(is_moved(p) || is_scaled(p)) ||
        !exif_is_georeferenced(p->file->bytes, p->file->len))
        return ERR_OK;
    return fault_set(&p->task->why, ERR_BODY,
                     "the image is a GeoTIFF, and loses its georeference if pixels move or are scaled: use a tool "
                     "such as gdal_translate, or add strip=1 to do without it");
}

static int save(struct pipeline *p, struct outlet *outlet)
{
    const struct args   *args = p->task->args;
    int                  quality = isnan(args->real[ARG_QUALITY]) ? IMAGE_QUALITY : (int)args->integer[ARG_QUALITY];
    struct metadata      meta = {0};
    struct metadata_view view = {.width = p->width,
                                 .height = p->height,
                                 .is_moved = is_moved(p),
                                 .is_scaled = is_scaled(p),
                                 .is_changed = p->is_turned || p->plan->count,
                                 .is_recoloured = !pipeline_keeps_gamma(p)};
    int                  rc;

    collect(p, &meta, &view);
    if (p->to == IMAGE_WEBP)
        rc = save_webp(p, outlet, quality, &meta, &view);
    else if (p->to == IMAGE_TIFF)
        rc = save_tiff(p, outlet, &meta);
    else
        rc = save_stream(p, outlet, quality, &meta, &view);
    metadata_free(&meta);
    return rc;
}

enum err pipeline_encode(struct pipeline *p)
{
    struct outlet outlet;
    enum err      e = check_bounds(p);
    int           rc;

    if (!e)
        e = check_georeference(p);
    if (!e)
        e = flatten(p);
    if (!e)
        e = forget(p);
    if (!e && p->to == IMAGE_WEBP && p->image->Bands < 3) /* it has no gray, nor a profile for it */
        e = pipeline_standard(p);
    if (!e)
        e = make_room(p);
    if (e)
        return e;
    outlet_open(&outlet, p->task);
    p->task->why = (struct fault){.err = ERR_OK};
    pipeline_watch(p, 1);
    rc = save(p, &outlet);
    if (p->task->why.err) /* of the outlet: it comes before what libvips says about it */
        e = p->task->why.err;
    else if (rc || pipeline_has_lost_pixels(p))
        e = pipeline_refuse(p);
    if (e)
        outlet_drop(&outlet);
    else
        outlet_close(&outlet, image_format_type(p->to));
    return e;
}
