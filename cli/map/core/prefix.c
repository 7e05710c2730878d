/* SPDX-License-Identifier: Apache-2.0 */
/* prefix.c - applies the rules for folders to the keys of a bucket. */
#include "cli/map/core/prefix.h"

#include <stdlib.h>
#include <string.h>

#include "cli/map/core/choice.h"
#include "cli/map/core/nameset.h"
#include "cli/map/core/outputs.h"
#include "common/job/object.h"
#include "common/sha256.h"
#include "common/str.h"
#include "common/text.h"

#define BUCKET_SHOWN 63 /* bytes of the bucket's name in that of a state folder */
#define DIGEST_SHOWN 16 /* hex digits in it */

/* ---- addresses ---- */

static enum err resolve_one(const char *given, bool is_output, char **path, struct fault *why)
{
    struct object_address address;
    size_t                len = strlen(given);

    if (!object_has_scheme(given))
        return is_output ? walk_find_output(given, path, why) : walk_find_dataset(given, path, why);
    if (object_read_prefix(given, &address, why))
        return ERR_PARAM;
    *path = xmemdup(given, len - (given[len - 1] == '/'));
    return ERR_OK;
}

const char *prefix_below(const char *outer, const char *inner)
{
    size_t len = strlen(outer);

    return strncmp(inner, outer, len) == 0 && inner[len] == '/' ? inner + len + 1 : NULL;
}

enum err prefix_resolve(const char *dataset, const char *output, char **dataset_path, char **output_path,
                        struct fault *why)
{
    char    *in = NULL;
    char    *out = NULL;
    enum err e = resolve_one(dataset, false, &in, why);

    if (!e)
        e = resolve_one(output, true, &out, why);
    if (!e && !object_has_scheme(in) && !object_has_scheme(out))
        e = walk_check_apart(in, out, why);
    else if (!e && (strcmp(in, out) == 0 || prefix_below(out, in)))
        e = fault_set(
            why, ERR_PARAM,
            "the dataset lies in the output prefix, so results could overwrite inputs; choose another prefix");
    if (e) {
        free(in);
        free(out);
        return e;
    }
    *dataset_path = in;
    *output_path = out;
    return ERR_OK;
}

enum err prefix_home(const char *output, char **home, struct fault *why)
{
    const char    *states = getenv("XDG_STATE_HOME");
    const char    *user = getenv("HOME");
    const char    *bucket = output + strlen(OBJECT_SCHEME);
    size_t         len = strcspn(bucket, "/");
    bool           has_states = states && *states == '/';
    char           digest[SHA256_HEX_BYTES];
    struct sha256 *sum;

    if (!has_states && (!user || *user != '/'))
        return fault_set(why, ERR_IO, "a run into a bucket needs a folder for its journal; set XDG_STATE_HOME or HOME");
    sum = sha256_new();
    sha256_add(sum, output, strlen(output));
    sha256_hex(sum, digest);
    sha256_free(sum);
    *home = xprintf("%s%s/millrace/map/%.*s-%.*s", has_states ? states : user, has_states ? "" : "/.local/state",
                    len < BUCKET_SHOWN ? (int)len : BUCKET_SHOWN, bucket, DIGEST_SHOWN, digest);
    return ERR_OK;
}

/* ---- which objects are inputs ---- */

/* "." and ".." are not hidden: in a key they are names like any other. */
static bool is_hidden(const char *name)
{
    for (const char *part = name; part; part = strchr(part, '/')) {
        size_t len;

        part += *part == '/';
        len = strcspn(part, "/");
        if (*part == '.' && (len > 2 || strspn(part, ".") < len))
            return true;
    }
    return false;
}

/* As in a walk, an excluded folder excludes all that is below it. */
static enum chosen choose(const struct state *st, const char *name)
{
    char       *folder = xstrdup(name);
    enum chosen chosen = CHOSEN;

    for (char *slash = strchr(folder, '/'); slash && chosen == CHOSEN; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        chosen = choice_of(st->choice, false, folder, true);
        *slash = '/';
    }
    free(folder);
    return chosen == CHOSEN ? choice_of(st->choice, target_has_pictures(st->target), name, false) : chosen;
}

static bool names_folder(const char *name) { return !*name || name[strlen(name) - 1] == '/'; }

void prefix_add(const struct state *st, const struct listed *object, struct plan *p, struct walk_left_out *left_out)
{
    const char *output = prefix_below(st->dataset, st->output);
    enum chosen chosen = choose(st, object->name);

    if (output && prefix_below(output, object->name))
        left_out->outputs++;
    else if (is_hidden(object->name))
        left_out->hidden++;
    else if (chosen == CHOSEN_NOT)
        left_out->unwanted++;
    else if (chosen == CHOSEN_LITTER)
        left_out->litter++;
    else
        plan_at(p, plan_add(p, object->name, object->size, object->modified_ms * 1000000))->etag_hash =
            nameset_hash(object->etag, strlen(object->etag));
}

enum err prefix_check_file(const struct state *st, const struct plan *p, size_t index, struct fault *why)
{
    struct buf output = {0};
    enum err   e;

    if (object_has_scheme(st->dataset) && names_folder(plan_name(p, index)))
        return fault_set(why, ERR_PARAM, "its key ends with a slash, but the object is not empty; rename it");
    if (object_has_scheme(st->dataset) && text_check("its name", plan_name(p, index), OBJECT_KEY_MAX, "", why))
        return ERR_PARAM;
    if (!object_has_scheme(st->output))
        return ERR_OK;
    outputs_address(st, p, index, &output);
    e = text_check("the key of its output", strchr(output.data + strlen(OBJECT_SCHEME), '/') + 1, OBJECT_KEY_MAX, "",
                   why);
    buf_free(&output);
    return e;
}

/* ---- outputs of an earlier run ---- */

void prefix_recover(struct state *st, struct plan *p, const struct plan *outputs)
{
    struct nameset names;
    struct buf     memory = {0};
    struct ending  end;

    nameset_init(&names, outputs->texts, outputs->count);
    for (size_t i = 0; i < outputs->count; i++)
        nameset_add(&names, plan_at(outputs, i)->name_at, strlen(plan_name(outputs, i)), i);
    for (size_t i = 0; i < p->count; i++) {
        size_t found = NAMESET_NONE;

        if (plan_at(p, i)->state != PLAN_DONE || plan_at(p, i)->is_gone)
            continue;
        if (state_read_end(st, p, i, &memory, &end))
            found = nameset_find(&names, end.output, strlen(end.output));
        if (found == NAMESET_NONE || plan_at(outputs, found)->size != end.bytes)
            state_note_again(st, p, i);
    }
    buf_free(&memory);
    nameset_free(&names);
}
