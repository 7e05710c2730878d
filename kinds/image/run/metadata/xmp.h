/* SPDX-License-Identifier: Apache-2.0 */
/* xmp.h - updates XMP, an XML packet about an image, by editing its text. */
#ifndef MILLRACE_IMAGE_XMP_H
#define MILLRACE_IMAGE_XMP_H

#include "kinds/image/run/metadata/metadata.h"

/* Updates size and orientation. Blanks out previews if the pixels have changed, and face regions if they have moved. */
void xmp_update(struct buf *xmp, const struct metadata_view *view);

#endif
