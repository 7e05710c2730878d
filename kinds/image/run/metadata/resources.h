/* SPDX-License-Identifier: Apache-2.0 */
/* resources.h - Photoshop image resources: numbered blocks in JPEG and TIFF files. */
#ifndef MILLRACE_IMAGE_RESOURCES_H
#define MILLRACE_IMAGE_RESOURCES_H

#include "common/buf.h"

/* Removes thumbnails and all other blocks that contain images. */
void resources_update(struct buf *resources);

/* Adds IPTC as a block, unless there is one already. */
void resources_add_iptc(struct buf *resources, const struct buf *iptc);

#endif
