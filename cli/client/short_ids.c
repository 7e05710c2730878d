/* SPDX-License-Identifier: Apache-2.0 */
/* short_ids.c - asks GET /jobs, which scans in steps, and lists only what the key may see. */
#include "cli/client/short_ids.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/job/short_id.h"
#include "common/str.h"

#define ELLIPSIS "\xe2\x80\xa6"

/* Appends the first two jobs that match, or all if there are fewer. */
static enum outcome find_jobs(struct cli *cli, const char *digits, json_t *jobs)
{
    json_t      *page = NULL;
    enum outcome o = EXIT_OK;

    do {
        struct transfer t;

        transfer_init(&t, "GET", "/jobs?short_id=%s&limit=2%s%s", digits, page ? "&after=" : "", text_of(page, "next"));
        json_decref(page);
        o = call_json(cli, &t, &page);
        json_array_extend(jobs, json_object_get(page, "jobs"));
    } while (json_array_size(jobs) < 2 && *text_of(page, "next"));
    json_decref(page);
    return o;
}

enum outcome short_id_expand(struct cli *cli, const char *text, char **id)
{
    char        *digits = xstrdup(starts_with(text, ELLIPSIS) ? text + strlen(ELLIPSIS) : text);
    json_t      *jobs = json_array();
    enum outcome o;

    for (char *c = digits; *c; c++)
        *c = (char)tolower((unsigned char)*c);
    o = short_id_is_valid(digits) ? find_jobs(cli, digits, jobs) : EXIT_OK;
    if (!o && json_array_size(jobs) > 1)
        o = give_up(EXIT_REFUSED, "several jobs end in %s, such as %s and %s; give the whole id", digits,
                    text_of(json_array_get(jobs, 0), "id"), text_of(json_array_get(jobs, 1), "id"));
    *id = !o && json_array_size(jobs) ? xstrdup(text_of(json_array_get(jobs, 0), "id")) : NULL;
    json_decref(jobs);
    free(digits);
    return o;
}

enum outcome with_whole_id(struct cli *cli, const char *text, job_fn *each)
{
    char        *id;
    enum outcome o = short_id_expand(cli, text, &id);

    if (!o)
        o = each(cli, id ? id : text);
    free(id);
    return o;
}
