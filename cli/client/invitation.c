/* SPDX-License-Identifier: Apache-2.0 */
/* invitation.c - splits an invitation into its key and the fields of its JSON. */
#include "cli/client/invitation.h"

#include <jansson.h>
#include <stdlib.h>

#include "common/base64.h"
#include "common/str.h"

bool is_invitation(const char *text) { return starts_with(text, "millrace-invitation-") && strchr(text, '.'); }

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
