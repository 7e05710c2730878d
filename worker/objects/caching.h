/* SPDX-License-Identifier: Apache-2.0 */
/* caching.h - the work that puts a job's large data into the host's cache. The rules of objects.h apply. */
#ifndef MILLRACE_WORKER_CACHING_H
#define MILLRACE_WORKER_CACHING_H

#include "kinds/command/run/files/cache.h"
#include "kinds/command/spec/data.h"
#include "worker/objects/objects.h"

struct caching_order {
    char          name[CACHE_NAME_BYTES];
    struct folder draft; /* from cache_try; taken */
    uint64_t      bytes;
    int           tar;   /* taken; -1: the source is an object */
    int           index; /* of that object among the inputs */
};

/* Unpacks the tar or downloads the object. Afterwards, look for the entry again. */
struct object_work *caching_fill(struct objects *o, const struct claim *claim, const struct input_objects *inputs,
                                 const struct data_source *source, const struct caching_order *order, objects_fn *done,
                                 void *ctx);

/* Evicts one entry. Ends with the fault `full` if all are in use. */
struct object_work *caching_evict(struct objects *o, const struct fault *full, objects_fn *done, void *ctx);

/* Has a gateway check that the sender may still read the job's objects, as a download would. */
struct object_work *caching_check_access(struct objects *o, const struct claim *claim, objects_fn *done, void *ctx);

#endif
