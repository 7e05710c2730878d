/* SPDX-License-Identifier: Apache-2.0 */
/* input_warning.c - a job gets an object's stored bytes. That is a surprise if only Content-Encoding shows that they
 * are compressed. */
#include "api/reply/input_warning.h"

#include <stdlib.h>
#include <strings.h>

#include "common/member.h"
#include "common/str.h"

static bool is_named_compressed(const char *address)
{
    static const char *const extensions[] = {".gz", ".gzip", ".tgz", ".bgz", ".svgz", ".zst", ".zstd", ".br", ".zz"};
    const char              *dot = strrchr(address, '.');

    for (size_t i = 0; dot && i < sizeof extensions / sizeof *extensions; i++)
        if (!strcasecmp(dot, extensions[i]))
            return true;
    return false;
}

void input_warning_put(struct buf *out, const char *input_versions)
{
    const char *address;
    json_t     *all, *version;
    char       *text = NULL;

    if (!input_versions || !strstr(input_versions, "\"encoding\""))
        return;
    all = json_loads(input_versions, 0, NULL);
    json_object_foreach(all, address, version)
    {
        if (!text && *text_of(version, "encoding") && !is_named_compressed(address))
            text = xprintf("%s has Content-Encoding: %s, and jobs get its compressed bytes; decompress them in the "
                           "program, or store the object uncompressed",
                           address, text_of(version, "encoding"));
    }
    if (text) {
        buf_text(out, ",\"warning\":");
        buf_json(out, text);
    }
    free(text);
    json_decref(all);
}
