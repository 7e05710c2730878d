/* SPDX-License-Identifier: Apache-2.0 */
/* locales.h - the variables that choose a locale, and the locales of this machine. */
#ifndef MILLRACE_LOCALES_H
#define MILLRACE_LOCALES_H

#define LOCALE_PLAIN "C.UTF-8"
#define ZONES_FOLDER "/usr/share/zoneinfo/"

/* Returns the mask of newlocale for what NAME=VALUE chooses; 0 if NAME is not LANG, LC_ALL or a category. */
int locales_category(const char *pair);

/* True for C, C.UTF-8, POSIX and "", which need no installation. */
bool locales_is_plain(const char *name);

/* True if this machine can load what such a pair chooses. A path counts as missing, and is not opened. */
bool locales_has(const char *pair);

#endif
