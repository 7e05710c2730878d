/* SPDX-License-Identifier: Apache-2.0 */
/* gamma.h - builds an ICC profile from a PNG's cICP, gAMA or cHRM chunks. Pure; accepts any bytes. */
#ifndef MILLRACE_IMAGE_GAMMA_H
#define MILLRACE_IMAGE_GAMMA_H

#include <stdbool.h>
#include <stddef.h>

#define GAMMA_PROFILE_BYTES 2048

/* Writes an ICC profile with the file's curve and primaries; missing ones default to sRGB. Returns its length, or 0 if
 * the file is effectively sRGB or has its own profile. */
size_t gamma_profile(const unsigned char *png, size_t len, unsigned char out[static GAMMA_PROFILE_BYTES]);

/* True if cICP names an HDR curve (PQ or HLG), which such a profile cannot express. */
bool gamma_is_hdr(const unsigned char *png, size_t len);

#endif
