/* SPDX-License-Identifier: Apache-2.0 */
/* wire_options.c - converts job options (common/job/job_options.h) to and from AMQP headers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/broker/broker_impl.h"
#include "common/str.h"

int wire_put_options(const struct msg *m, amqp_table_entry_t *entries)
{
    int count = 0;

    for (int i = 0; i < JOB_OPTION_COUNT; i++) {
        amqp_field_value_t value = {.kind = AMQP_FIELD_KIND_UTF8};

        if (!m->options[i])
            continue;
        value.value.bytes = amqp_cstring_bytes(m->options[i]);
        if (job_options[i].is_number)
            value = (amqp_field_value_t){.kind = AMQP_FIELD_KIND_I64, .value.i64 = strtoll(m->options[i], NULL, 10)};
        entries[count++] = (amqp_table_entry_t){.key = amqp_cstring_bytes(job_options[i].name), .value = value};
    }
    return count;
}

/* Returns the value as an owned string, or NULL if it is neither text nor an integer. */
static char *text_of(const amqp_field_value_t *v)
{
    char    number[24];
    int64_t n;

    if (v->kind == AMQP_FIELD_KIND_UTF8 || v->kind == AMQP_FIELD_KIND_BYTES) {
        struct buf text = {0};

        if (v->value.bytes.len && memchr(v->value.bytes.bytes, 0, v->value.bytes.len))
            return NULL;
        buf_append(&text, v->value.bytes.bytes, v->value.bytes.len);
        return buf_detach(&text);
    }
    if (!wire_read_int(v, &n))
        return NULL;
    snprintf(number, sizeof number, "%lld", (long long)n);
    return xstrdup(number);
}

void wire_read_option(struct msg *m, const amqp_table_entry_t *entry)
{
    struct fault why;

    for (int i = 0; i < JOB_OPTION_COUNT; i++) {
        char *value;

        if (m->options[i] || !span_is(entry->key.bytes, entry->key.len, job_options[i].name))
            continue;
        value = text_of(&entry->value);
        if (value && !job_option_check((enum job_option)i, value, &why))
            m->options[i] = value;
        else
            free(value);
    }
}
