/* SPDX-License-Identifier: Apache-2.0 */
/* cache.h - the client's files below XDG_CACHE_HOME/millrace. The user may delete them at any time. */
#ifndef MILLRACE_CLI_CACHE_H
#define MILLRACE_CLI_CACHE_H

#include <jansson.h>

/* Returns (owned) what FOLDER/NAME.json has, or NULL. */
json_t *cache_load(const char *folder, const char *name);

/* Writes that file, or removes it if value is NULL. A full folder loses its oldest files. A failure is ignored. */
void cache_store(const char *folder, const char *name, const json_t *value);

#endif
