/* SPDX-License-Identifier: Apache-2.0 */
/* show.c - see the header. */
#include "cli/map/run/show.h"

#include <inttypes.h>
#include <stdio.h>

#include "cli/map/core/html.h"
#include "cli/map/core/outputs.h"
#include "cli/map/run/run.h"
#include "common/text.h"

static void put_json(struct buf *out, const char *name, uint64_t size, const char *output)
{
    buf_text(out, "{\"name\":");
    buf_json(out, name);
    buf_printf(out, ",\"size\":%" PRIu64 ",\"output\":", size);
    buf_json(out, output);
    buf_text(out, "}\n");
}

static void put_text(struct buf *out, const char *name, uint64_t size, const char *output)
{
    buf_printf(out, "%s  (", name);
    html_bytes(out, (double)size);
    buf_printf(out, ") -> %s", output);
    text_tame(out->data, out->len);
    buf_text(out, "\n");
}

void map_show_plan(const struct plan *p, const struct map_options *o, const struct state *st, bool is_json)
{
    struct plan_counts n = plan_count(p);
    struct buf         name = {0}, line = {0};

    for (size_t i = 0; i < p->count; i++) {
        const struct plan_file *file = plan_at(p, i);

        if (file->state != PLAN_TO_DO || file->is_gone)
            continue;
        name.len = line.len = 0;
        outputs_name(st, p, i, NULL, &name);
        (is_json ? put_json : put_text)(&line, plan_name(p, i), file->size, name.data);
        text_write_json(stdout, line.data, line.len); /* the text for people has nothing left to escape */
    }
    line.len = 0;
    target_put(st->target, &st->limits, &line);
    buf_printf(&line, ", at %s %u at a time, into %s", o->jobs || n.to_do <= WINDOW_MIN ? "most" : "first",
               o->jobs ? o->jobs : WINDOW_MIN, st->output);
    text_tame(line.data, line.len);
    if (!is_json)
        printf("%zu of %zu files to do, each as POST /jobs/%.*s\n", n.to_do, n.all, (int)line.len, line.data);
    buf_free(&name);
    buf_free(&line);
}
