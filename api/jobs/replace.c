/* SPDX-License-Identifier: Apache-2.0 */
/* replace.c - the store creates the new jobs without a submit, so the checks of a submit are made here. */
#include "api/jobs/replace.h"

#include "api/auth/caller.h"
#include "api/auth/program_auth.h"
#include "api/gateway.h"
#include "common/job/blobname.h"
#include "kinds/command/spec/list.h"

/* Appends the environments that the sender may use, as the members of an object. */
static void put_environments(const struct commands *all, const char *sender, struct buf *out)
{
    const struct command *each, *chosen;
    const char           *comma = "";

    for (size_t at = 0; (each = commands_next(all, &at));)
        if (!environment_choose(all, each->name, sender, &chosen, NULL)) {
            buf_text(out, comma);
            buf_json(out, each->name);
            buf_text(out, ":true");
            comma = ",";
        }
}

enum err replace_add_change(const struct request *r, const char *act, struct buf *filter, struct fault *why)
{
    const struct quota *quota = &request_caller(r)->quota;
    const char         *program = request_query(r, "program"), *sender;
    char                blob[BLOB_NAME_BYTES];
    enum err            e = program_auth_check(r, &sender, why);

    if (e)
        return e;
    blob_name_digest(blob, program);
    filter->len--; /* the closing brace */
    buf_printf(filter,
               ",\"change\":{\"act\":\"%s\",\"program\":\"%s\",\"blob\":\"%s\",\"has_quota\":%s,\"sender\":", act,
               program, blob, quota->waiting || quota->bytes ? "true" : "false");
    buf_json(filter, sender);
    buf_text(filter, ",\"environments\":{");
    put_environments(request_gateway(r)->limits.environments, sender, filter);
    buf_printf(filter, "}}}");
    return ERR_OK;
}
