/* SPDX-License-Identifier: Apache-2.0 */
/* gamma.h - a colour profile for a PNG file that has cICP, gAMA or cHRM chunks instead. Pure; takes any bytes. */
#ifndef MILLRACE_IMAGE_GAMMA_H
#define MILLRACE_IMAGE_GAMMA_H

#include <stdbool.h>
#include <stddef.h>

#define GAMMA_PROFILE_BYTES 2048

/* Writes an ICC profile with the file's curve and primaries, or with those of sRGB for what it leaves out. Returns its
 * length; 0 if the file is as good as sRGB, or has a profile of its own. */
size_t gamma_profile(const unsigned char *png, size_t len, unsigned char out[static GAMMA_PROFILE_BYTES]);

/* Whether cICP names a curve for a high dynamic range, PQ or HLG, which no such profile can stand for. */
bool gamma_is_hdr(const unsigned char *png, size_t len);

#endif
