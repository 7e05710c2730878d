/* SPDX-License-Identifier: Apache-2.0 */
/* archives.c - the lock keeps an entry from being evicted until the executor has its own. */
#include "worker/slot/archives.h"

#include "kinds/command/spec/build.h"
#include "kinds/command/spec/sent.h"
#include "worker/objects/caching.h"
#include "worker/slot/attempt.h"

/* Whether the job also needs the bytes of this blob. */
static bool is_read(const struct sent *sent, int blob)
{
    for (size_t i = 0; i < sent->count; i++)
        if (sent->files[i].blob == blob)
            return true;
    for (int i = 0; i < sent->data.count; i++)
        if (sent->data.items[i].blob == blob)
            return true;
    return sent->program && sent->packages && sent->program_blob == sent->packages_blob;
}

static void take(struct slot *s, const struct sent *sent, int blob, enum cache_kind kind, const char *name)
{
    struct cached entry;

    if (!is_read(sent, blob) && cache_find(kind, name, &entry))
        goods_take_local(&s->goods, blob, entry.lock, 0);
}

void archives_take_cached(struct slot *s)
{
    const struct msg     *m = s->delivery->msg;
    const struct args    *args = &s->order.job.args;
    const struct command *environment;
    struct sent           sent;
    struct fault          why; /* the executor reports it */
    char                  name[CACHE_NAME_BYTES];

    if (attempt_kind(s) != &run_spec || !s->order.job.blob_count || build_format(args))
        return;
    if (!sent_read(args, &(struct input){m->body, m->body_len, m->refs}, &sent, &why)) {
        if (sent.program)
            take(s, &sent, sent.program_blob, CACHE_PROGRAMS, sent.program);
        if (sent.packages && !sent_environment(s->worker->lists[LIST_OF_ENVIRONMENTS], args, &environment, &why)) {
            cache_name_packages(sent.packages, environment->argv[0], name);
            take(s, &sent, sent.packages_blob, CACHE_PACKAGES, name);
        }
    }
    sent_free(&sent);
}
