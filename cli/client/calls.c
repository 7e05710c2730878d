/* SPDX-License-Identifier: Apache-2.0 */
/* calls.c - builds the path of an object, and prints the outcome of a change. */
#include "cli/client/calls.h"

#include <string.h>

#include "cli/query.h"

void transfer_init_object(struct transfer *t, const char *method, const char *collection, const char *id,
                          const char *suffix)
{
    transfer_init(t, method, "/%s/", collection);
    query_escape(&t->path, id);
    buf_printf(&t->path, "%s", suffix);
}

enum outcome call_exists(struct cli *cli, const char *collection, const char *id, bool *exists)
{
    struct transfer t;
    enum outcome    o;

    transfer_init_object(&t, "GET", collection, id, "");
    o = http_do(cli->http, &t);
    *exists = o == EXIT_OK;
    if (o == EXIT_REFUSED && t.status == 404)
        o = EXIT_OK;
    if (o)
        complain("%s", t.reason);
    transfer_free(&t);
    return o;
}

enum outcome call_delete(struct cli *cli, const char *collection, const char *id, const char *suffix, const char *done)
{
    json_t         *answer = json_pack("{s:s}", "id", id);
    struct transfer t;
    enum outcome    o;

    transfer_init_object(&t, "DELETE", collection, id, suffix);
    o = http_do(cli->http, &t);
    if (o) {
        complain("%s (%s)", t.reason, id);
    } else if (cli->is_json) {
        print_json(answer);
    } else {
        print_text(id);
        printf(" %s\n", done);
    }
    transfer_free(&t);
    json_decref(answer);
    return o;
}

void call_compare_versions(struct cli *cli)
{
    struct transfer t;
    json_t         *health = NULL;
    const char     *version;

    transfer_init(&t, "GET", "/healthz");
    t.is_optional = true;
    if (!http_do(cli->http, &t))
        health = json_loadb(t.answer.data, t.answer.len, 0, NULL);
    version = text_of(health, "version");
    if (*version && strverscmp(version, MILLRACE_VERSION) < 0)
        complain("the fleet has Millrace %s, and this client " MILLRACE_VERSION "; if the request needs a newer "
                 "feature, upgrade the fleet",
                 version);
    json_decref(health);
    transfer_free(&t);
}

void print_created(const struct cli *cli, json_t *object)
{
    if (object && cli->is_json)
        print_json(object);
    else if (object)
        print_line(text_of(object, "id"));
    json_decref(object);
}
