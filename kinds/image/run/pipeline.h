/* SPDX-License-Identifier: Apache-2.0 */
/* pipeline.h - one image on its way through libvips: opened, worked on, written.
 *
 * libvips is lazy: what open and apply build is computed when the result is written, line by line as far as it can.
 * An operation that reads its image in another order than from top to bottom gets all of it in memory first, and hands
 * all of it on; and one that reads the lines around each line gets what another such has made in memory. So pixels are
 * not computed again and again, and neither time nor memory grows faster than the chain.
 */
#ifndef MILLRACE_IMAGE_PIPELINE_H
#define MILLRACE_IMAGE_PIPELINE_H

#include <vips/vips.h>

#include "common/buf.h"
#include "kinds/image/spec/image.h"
#include "kinds/image/spec/ops.h"
#include "kinds/raw.h"

struct pipeline {
    struct task             *task; /* borrowed, as are the next two */
    const struct image_plan *plan;
    const struct filemap    *file;
    enum image_format        from, to;
    bool                     is_lossless; /* the input is a WebP without loss */
    struct {
        int  bits;        /* of a TIFF's */
        bool is_whole;    /* numbers from 0 on */
        bool is_bilevel;  /* black or white, nothing between */
        bool is_negative; /* white is 0, and libvips has not turned that round */
        bool is_ycbcr;    /* and libvips takes them for RGB */
    } samples;
    struct {
        int  extra;         /* how many a TIFF has beyond its colours */
        int  alpha;         /* which of those is the opacity; -1: none */
        bool has_data;      /* some of them are not */
        bool is_multiplied; /* the colours of the image are multiplied by alpha */
    } bands;
    struct buf    patched;          /* owned; if not empty, libvips reads this instead of the file */
    char         *tag_errors;       /* owned, or NULL: what libtiff reported before it read any pixel */
    bool          has_made_profile; /* the profile stands for other chunks of a PNG */
    bool          is_on_side;       /* what was wide is high now */
    unsigned char background[3];
    VipsImage    *image;          /* owned; replaced by each step */
    bool          is_turned;      /* it did not come upright */
    bool          is_overlapping; /* and it is not computed yet: each of its lines costs many */
    VipsImage    *next;           /* where the call that makes the next one puts it; else NULL */
    int           width, height;  /* of what the next operation sees: a JPEG may have been read smaller */
    int           file_columns;   /* of the image as it was opened */
    int           file_rows;      /* likewise */
    double        done;           /* progress when the computing that goes on now began */
};

/* decode.c: opens the file and makes it upright. ERR_BODY: no image, or one beyond the limits. */
enum err pipeline_decode(struct pipeline *p) MUST_CHECK;

/* The image as its file has it. shrink: of a JPEG, by how much its sides are made shorter while it is decoded: 1, 2, 4
 * or 8. Returns libvips' answer. */
int pipeline_load(const struct pipeline *p, int shrink, VipsImage **out);

/* Once the result is computed: whether libvips has ignored a part of the file that it could not decode. */
bool pipeline_has_lost_pixels(const struct pipeline *p);

/* samples.c: reads what the file says of its samples, before libvips does. ERR_BODY: of a type that is not taken. */
enum err pipeline_samples(struct pipeline *p) MUST_CHECK;

/* Makes RGB of the image that was loaded, if samples.is_ycbcr. */
enum err pipeline_convert_ycbcr(struct pipeline *p) MUST_CHECK;

/* colours.c: makes the image that was loaded gray or RGB. ERR_BODY: what its samples mean is not known. */
enum err pipeline_colours(struct pipeline *p) MUST_CHECK;

/* Makes the colours those of sRGB, which need no profile. */
enum err pipeline_standard(struct pipeline *p) MUST_CHECK;

/* Whether the image has a profile for its kind of colours, gray or RGB. */
bool pipeline_has_profile(const struct pipeline *p);

/* The background in the image's own range, bands and profile; at most `max` numbers. Returns how many. */
int pipeline_background(const struct pipeline *p, double *out, int max);

/* Whether nobody has to know what black and white are: a TIFF can keep samples of any type then. */
bool pipeline_keeps_samples(const struct pipeline *p);

/* Whether all pixels are black or white still. */
bool pipeline_is_bilevel(const struct pipeline *p);

/* Bits of a sample in a PNG: 1, 8 or 16. */
int pipeline_depth(const struct pipeline *p);

/* Whether the result is a PNG whose samples mean what those of the input meant, which was one too. */
bool pipeline_keeps_gamma(const struct pipeline *p);

/* bands.c: reads what the `extra` bands of a TIFF are, beyond its colours. ERR_MEMORY. */
enum err pipeline_read_bands(struct pipeline *p, int extra) MUST_CHECK;

/* Leaves the colours and alpha of the image that was loaded, unless the result is a TIFF. */
enum err pipeline_drop_data(struct pipeline *p) MUST_CHECK;

/* Whether the last band is alpha, and the others are colours that are not multiplied by it. */
bool pipeline_has_straight_alpha(const struct pipeline *p);

/* Multiplies the colours by alpha, or divides them, whatever the range of the samples. */
enum err pipeline_weigh(struct pipeline *p, bool is_undone) MUST_CHECK;

/* Makes a TIFF that libvips has written say what its extra bands are. */
void pipeline_label_bands(const struct pipeline *p, unsigned char *file, size_t len);

/* chain.c: one operation, the number-th of the plan. ERR_PARAM: this image does not take it. */
enum err pipeline_apply(struct pipeline *p, const struct image_op *op, int number) MUST_CHECK;

/* encode.c: computes and writes the result. */
enum err pipeline_encode(struct pipeline *p) MUST_CHECK;

/* Parts of them all, in run.c. */

/* Takes p->next, if the call that made it went well (rc 0), as the image. ERR_BODY, ERR_MEMORY by libvips' words. */
enum err pipeline_step(struct pipeline *p, int rc) MUST_CHECK;

/* Makes samples with fractions those of this format. */
enum err pipeline_round(struct pipeline *p, VipsBandFormat format) MUST_CHECK;

/* Has all of the image in memory. ERR_MEMORY when there is no room. */
enum err pipeline_gather(struct pipeline *p) MUST_CHECK;

/* Whether so many more bytes may be taken. ERR_MEMORY, with both sizes. */
enum err pipeline_afford(struct pipeline *p, double bytes) MUST_CHECK;

/* What libvips said last, as the fault of the task: ERR_MEMORY, or ERR_BODY. */
enum err pipeline_refuse(struct pipeline *p);

/* Has progress shown while the image is computed. part: of what is still to be done. */
void pipeline_watch(struct pipeline *p, double part);

#endif
