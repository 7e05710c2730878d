/* SPDX-License-Identifier: Apache-2.0 */
/* metrics.c - a list of series per metric; a new series is rare, a lookup by
 * label walks the few that one metric has. */
#include "common/metrics.h"

#include <stdlib.h>
#include <string.h>

#include "common/histogram.h"

enum metric_kind { COUNTER, GAUGE, HISTOGRAM };

static const struct {
    enum metric_kind kind;
    const char      *name, *sentence;
} rows[METRIC_COUNT] = {
#define METRIC(id, kind, name, sentence) {kind, name, sentence},
#include "common/metrics.def"
#undef METRIC
};

static const char *const kind_names[] = {"counter", "gauge", "histogram"};

struct series {
    struct series *next;
    char          *labels;
    double         value;   /* counter, gauge, or a histogram's sum */
    double        *buckets; /* histogram: HISTOGRAM_BOUNDS + 1, not cumulated */
};

struct metrics {
    struct series *first[METRIC_COUNT];
};

struct metrics *metrics_new(void) { return xcalloc(1, sizeof(struct metrics)); }

void metrics_free(struct metrics *m)
{
    for (int i = 0; m && i < METRIC_COUNT; i++)
        while (m->first[i]) {
            struct series *s = m->first[i];

            m->first[i] = s->next;
            free(s->labels);
            free(s->buckets);
            free(s);
        }
    free(m);
}

struct series *metrics_series(struct metrics *m, enum metric id, const char *labels)
{
    struct series **at = &m->first[id];

    while (*at && strcmp((*at)->labels, labels) != 0)
        at = &(*at)->next;
    if (!*at) {
        *at = xcalloc(1, sizeof **at);
        (*at)->labels = xstrdup(labels);
        if (rows[id].kind == HISTOGRAM)
            (*at)->buckets = xcalloc(HISTOGRAM_BOUNDS + 1, sizeof(double));
    }
    return *at;
}

void metrics_zero(struct metrics *m, enum metric id)
{
    for (struct series *s = m->first[id]; s; s = s->next)
        s->value = 0;
}

void series_add(struct series *s, double amount) { s->value += amount; }
void series_set(struct series *s, double value) { s->value = value; }

void series_observe(struct series *s, double seconds)
{
    s->buckets[histogram_bucket(seconds)] += 1;
    s->value += seconds;
}

void series_replace(struct series *s, const double *buckets, double sum)
{
    memcpy(s->buckets, buckets, (HISTOGRAM_BOUNDS + 1) * sizeof *buckets);
    s->value = sum;
}

static void render_plain(const char *name, const struct series *s, struct buf *out)
{
    if (*s->labels)
        buf_printf(out, "%s{%s} %.17g\n", name, s->labels, s->value);
    else
        buf_printf(out, "%s %.17g\n", name, s->value);
}

static void render_histogram(const char *name, const struct series *s, struct buf *out)
{
    const char *comma = *s->labels ? "," : "";
    const char *open = *s->labels ? "{" : "", *close = *s->labels ? "}" : "";
    double      total = 0;
    char        bound[HISTOGRAM_LABEL_BYTES];

    for (int i = 0; i <= HISTOGRAM_BOUNDS; i++) {
        total += s->buckets[i];
        histogram_label(i, bound);
        buf_printf(out, "%s_bucket{%s%sle=\"%s\"} %.17g\n", name, s->labels, comma, bound, total);
    }
    buf_printf(out, "%s_sum%s%s%s %.17g\n", name, open, s->labels, close, s->value);
    buf_printf(out, "%s_count%s%s%s %.17g\n", name, open, s->labels, close, total);
}

void metrics_render(const struct metrics *m, struct buf *out)
{
    for (int i = 0; i < METRIC_COUNT; i++) {
        if (!m->first[i])
            continue;
        buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", rows[i].name, rows[i].sentence, rows[i].name,
                   kind_names[rows[i].kind]);
        for (const struct series *s = m->first[i]; s; s = s->next) {
            if (rows[i].kind == HISTOGRAM)
                render_histogram(rows[i].name, s, out);
            else
                render_plain(rows[i].name, s, out);
        }
    }
}
