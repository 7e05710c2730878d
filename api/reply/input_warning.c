/* SPDX-License-Identifier: Apache-2.0 */
/* input_warning.c - joins the warning of the submit and one about objects. A job gets an object's stored bytes, which
 * is a surprise if only Content-Encoding shows that they are compressed. */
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

/* Returns an owned text, or NULL. */
static char *warn_of_encoding(const char *input_versions)
{
    const char *address;
    json_t     *all, *version;
    char       *text = NULL;

    if (!input_versions || !strstr(input_versions, "\"encoding\""))
        return NULL;
    all = json_loads(input_versions, 0, NULL);
    json_object_foreach(all, address, version)
    {
        if (!text && *text_of(version, "encoding") && !is_named_compressed(address))
            text = xprintf("%s has Content-Encoding: %s, and jobs get its compressed bytes; decompress them in the "
                           "program, or store the object uncompressed",
                           address, text_of(version, "encoding"));
    }
    json_decref(all);
    return text;
}

void input_warning_put(struct buf *out, const struct record *r)
{
    const char *stored = r->options[JOB_OPTION_warning];
    char       *encoding = warn_of_encoding(r->options[JOB_OPTION_input_versions]);
    char       *both = stored && encoding ? xprintf("%s %s", stored, encoding) : NULL;

    if (stored || encoding) {
        buf_text(out, ",\"warning\":");
        buf_json(out, both ? both : stored ? stored : encoding);
    }
    free(both);
    free(encoding);
}
