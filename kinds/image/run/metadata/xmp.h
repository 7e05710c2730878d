/* SPDX-License-Identifier: Apache-2.0 */
/* xmp.h - XMP: a packet of XML about an image, changed in its text. Pure; takes any bytes. */
#ifndef MILLRACE_IMAGE_XMP_H
#define MILLRACE_IMAGE_XMP_H

#include "kinds/image/run/metadata/metadata.h"

/* Corrects sizes and orientation. Blanks thumbnails and all other pictures if the pixels have changed, and the areas of
 * faces if they have moved. */
void xmp_renew(struct buf *xmp, const struct notes_view *view);

#endif
