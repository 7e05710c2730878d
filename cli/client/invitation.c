/* SPDX-License-Identifier: Apache-2.0 */
/* invitation.c - splits an invitation into its key and the fields of its JSON. */
#include "cli/client/invitation.h"

#include <fnmatch.h>
#include <jansson.h>
#include <stdlib.h>

#include "common/base64.h"
#include "common/str.h"

#define PREFIX "millrace-invitation-"

bool is_invitation(const char *text) { return starts_with(text, PREFIX) && strchr(text, '.'); }

enum outcome invitation_check_file(const char *path, const char *text, bool has_url)
{
    bool is_named = !fnmatch("*.invitation", path, 0);
    bool is_bare_key = starts_with(text, PREFIX) && !is_invitation(text);

    if (is_named && !*text)
        return give_up(EXIT_LOCAL, "%s: the invitation is empty; copy its file again, which has one line", path);
    if (is_named && (starts_with(PREFIX, text) || (is_bare_key && !has_url)))
        return give_up(EXIT_LOCAL, "%s: " INVITATION_DAMAGED, path);
    if (!*text)
        complain("%s: the file of the key is empty, so no key is sent; copy it again if it should have one", path);
    else if (is_bare_key && (is_named || !has_url))
        complain("%s: the invitation has no address, and may be cut off; copy its file again", path);
    return EXIT_OK;
}

bool invitation_read(const char *text, struct invitation *out)
{
    size_t      key_len = strcspn(text, ".");
    struct buf  json = {0};
    json_t     *fields = base64_read(text + key_len + 1, &json) ? json_loadb(json.data, json.len, 0, NULL) : NULL;
    const char *urls, *authority;

    *out = (struct invitation){0};
    if (!json_unpack(fields, "{s:s, s:s}", "urls", &urls, "authority", &authority))
        *out = (struct invitation){xmemdup(text, key_len), xstrdup(urls), xstrdup(authority)};
    json_decref(fields);
    buf_free(&json);
    return out->key != NULL;
}

void invitation_fini(struct invitation *invitation)
{
    free(invitation->key);
    free(invitation->urls);
    free(invitation->authority);
}
