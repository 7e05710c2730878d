/* SPDX-License-Identifier: Apache-2.0 */
/* login.c - who we say we are, and what both sides agree on.
 *
 * The capabilities are what makes the broker tell us of cancelled consumers,
 * of being blocked, and why it refuses a login.
 */
#include "common/broker/broker_impl.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/str.h"

#define HEARTBEAT_MIN_S 2 /* as the setting has them */
#define HEARTBEAT_MAX_S 60

static amqp_table_entry_t entry_bool(const char *key)
{
    return (amqp_table_entry_t){.key = bytes_of(key), .value = {.kind = AMQP_FIELD_KIND_BOOLEAN, .value.boolean = 1}};
}

/* Number of the broker's version, 4.3.6 as 403; 0 when it does not say. */
static int version_of(const amqp_table_t *properties)
{
    int major = 0, minor = 0;

    for (int i = 0; i < properties->num_entries; i++) {
        const amqp_table_entry_t *e = &properties->entries[i];
        amqp_bytes_t              value = e->value.value.bytes;
        char                      text[16];

        if (!span_is(e->key.bytes, e->key.len, "version") || e->value.kind != AMQP_FIELD_KIND_UTF8)
            continue;
        snprintf(text, sizeof text, "%.*s", value.len < sizeof text ? (int)value.len : 15, (const char *)value.bytes);
        if (sscanf(text, "%3d.%2d", &major, &minor) == 2)
            return major * 100 + minor;
    }
    return 0;
}

void login_on_start(struct conn *c, const amqp_connection_start_t *start)
{
    const struct account *account = &c->b->account;
    amqp_table_entry_t    capabilities[] = {
           entry_bool("consumer_cancel_notify"), entry_bool("connection.blocked"),           entry_bool("basic.nack"),
           entry_bool("publisher_confirms"),     entry_bool("authentication_failure_close"),
    };
    size_t                     user_len = strlen(account->user), len = user_len + strlen(account->password) + 2;
    char                       name[128], *response = xmalloc(len + 1); /* a token may have some thousand bytes */
    amqp_table_entry_t         properties[4];
    amqp_connection_start_ok_t ok = {.mechanism = bytes_of("PLAIN"), .locale = bytes_of("en_US")};

    c->takes_timeouts = version_of(&start->server_properties) < 403;
    snprintf(name, sizeof name, "%s/%s", c->b->config.name, conn_role_name(c));
    properties[0] = entry_text("product", "Millrace");
    properties[1] = entry_text("version", MILLRACE_VERSION);
    properties[2] = entry_text("connection_name", name);
    properties[3] = (amqp_table_entry_t){
        .key = bytes_of("capabilities"),
        .value = {.kind = AMQP_FIELD_KIND_TABLE,
                  .value.table = {.num_entries = sizeof capabilities / sizeof *capabilities, .entries = capabilities}}};
    ok.client_properties = (amqp_table_t){.num_entries = 4, .entries = properties};
    response[0] = 0;
    strcpy(response + 1, account->user);
    strcpy(response + user_len + 2, account->password);
    ok.response = (amqp_bytes_t){.len = len, .bytes = response};
    frames_method(c, 0, AMQP_CONNECTION_START_OK_METHOD, &ok);
    free(response);
}

/* The smaller of two limits, where 0 means none. */
static uint32_t agree(uint32_t theirs, uint32_t ours) { return theirs && (!ours || theirs < ours) ? theirs : ours; }

/* Within the bounds of the setting. URLs of other clients often ask for none, and a lost host would not be noticed. */
static uint16_t agree_heartbeat(const struct broker *b, uint16_t theirs)
{
    int ours = b->account.heartbeat_s < HEARTBEAT_MIN_S ? b->config.heartbeat_s : b->account.heartbeat_s;

    return (uint16_t)agree(theirs, (uint32_t)(ours < HEARTBEAT_MAX_S ? ours : HEARTBEAT_MAX_S));
}

void login_on_tune(struct conn *c, const amqp_connection_tune_t *tune)
{
    amqp_connection_tune_ok_t ok = {.channel_max = tune->channel_max,
                                    .frame_max = agree(tune->frame_max, FRAME_MAX),
                                    .heartbeat = agree_heartbeat(c->b, tune->heartbeat)};
    amqp_connection_open_t    open = {.virtual_host = bytes_of(c->b->account.vhost)};
    int                       channels = c->control.channel > 2 ? c->control.channel : 2;

    if (tune->channel_max && tune->channel_max < channels) {
        conn_fail(c, "the broker allows %d channels, %d are needed", tune->channel_max, channels);
        return;
    }
    if (ok.frame_max < FRAME_LEAST) {
        conn_fail(c, "the broker allows frames of %u bytes, %d are needed", ok.frame_max, FRAME_LEAST);
        return;
    }
    c->frame_max = ok.frame_max;
    c->heartbeat_ms = ok.heartbeat * 1000;
    frames_method(c, 0, AMQP_CONNECTION_TUNE_OK_METHOD, &ok);
    frames_method(c, 0, AMQP_CONNECTION_OPEN_METHOD, &open);
}
