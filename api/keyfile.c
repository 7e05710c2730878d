/* SPDX-License-Identifier: Apache-2.0 */
/* keyfile.c - a line is NAME:HASH, or what sha256sum prints: HASH, blanks and a name, which is "-" for a pipe; with or
 * without a name before it. After NAME:HASH may follow :ROLE and, each after a colon, options: a row each. */
#include "api/keyfile.h"

#include <stdlib.h>
#include <string.h>

#include "common/amount.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/job_options.h"
#include "common/textfile.h"

#define FILE_BYTES_MAX (16u << 20)
#define RATE_MAX 1000000 /* the store counts in microseconds */
#define DAY_MS INT64_C(86400000)
#define WEIGHT_MAX 1000
#define SLOTS_MAX 10000

static const char *const roles[ROLE_COUNT] = {
    [ROLE_SUBMIT] = "submit", [ROLE_READ] = "read", [ROLE_ADMIN] = "admin", [ROLE_WORKER] = "worker"};

const char *role_name(enum role role) { return roles[role]; }

/* ---- options ----------------------------------------------------------------- */

/* The last day of a key, until its end in UTC. */
static bool read_expires(struct key *key, const char *value)
{
    struct buf time = {0};
    int64_t    day;

    buf_printf(&time, "%sT00:00:00Z", value);
    day = wall_parse(time.data);
    buf_free(&time);
    key->expires_ms = day + DAY_MS;
    return day >= 0;
}

static bool read_rate(struct key *key, const char *value)
{
    const char *unit = value + strspn(value, "0123456789");

    key->quota.rate = strtoll(value, NULL, 10);
    key->quota.window_s = !strcmp(unit, "/s") ? 1 : !strcmp(unit, "/min") ? 60 : 0;
    return key->quota.window_s && key->quota.rate >= 1 && key->quota.rate <= RATE_MAX;
}

static bool read_waiting(struct key *key, const char *value)
{
    return amount_read(value, false, &key->quota.waiting) && key->quota.waiting;
}

static bool read_bytes(struct key *key, const char *value)
{
    return amount_read(value, true, &key->quota.bytes) && key->quota.bytes;
}

static bool read_weight(struct key *key, const char *value)
{
    key->weight = strspn(value, "0123456789") == strlen(value) ? strtoll(value, NULL, 10) : 0;
    return key->weight >= 1 && key->weight <= WEIGHT_MAX;
}

static bool read_slots(struct key *key, const char *value)
{
    key->slots = strspn(value, "0123456789") == strlen(value) ? strtoll(value, NULL, 10) : 0;
    return key->slots >= 1 && key->slots <= SLOTS_MAX;
}

static const struct {
    const char *name;
    bool (*read)(struct key *key, const char *value);
    const char *wants;
} options[] = {
    {"expires", read_expires, "the key's last day, such as 2027-12-31"},
    {"rate", read_rate, "from 1 to 1000000 requests a second or minute, such as 100/s or 30/min"},
    {"waiting", read_waiting, "a number of jobs, 1 or more"},
    {"bytes", read_bytes, "a size, such as 500M or 20G"},
    {"weight", read_weight, "a whole number from 1 to 1000"},
    {"slots", read_slots, "a whole number from 1 to 10000"},
};

static enum err read_option(struct key *key, char *text, struct fault *why)
{
    char *value = strchr(text, '=');

    if (value)
        *value++ = 0;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (strcmp(text, options[i].name) != 0)
            continue;
        return value && options[i].read(key, value)
                   ? ERR_OK
                   : fault_set(why, ERR_CONFIG, "%s= takes %s", text, options[i].wants);
    }
    return fault_set(
        why, ERR_CONFIG,
        "there is no option '%.40s': a role is followed by expires=, weight=, slots=, rate=, waiting= or bytes=", text);
}

/* ---- lines ----------------------------------------------------------------------- */

/* What follows the hash and its colon: ROLE, and :OPTION=VALUE as often as there are some. */
static enum err read_rights(struct key *key, char *text, struct fault *why)
{
    char    *next = strsep(&text, ":");
    int      role = 0;
    enum err e = ERR_OK;

    while (role < ROLE_COUNT && strcmp(next, roles[role]) != 0)
        role++;
    if (role == ROLE_COUNT)
        return fault_set(why, ERR_CONFIG, "there is no role '%.40s'; it is submit, read, admin or worker", next);
    if (job_option_check(JOB_OPTION_sender, key->name, why)) /* jobs are to carry it */
        return fault_set(why, ERR_CONFIG, "a key with a role has a name of 1 to 128 bytes, without control characters");
    key->role = (enum role)role;
    key->is_plain = false;
    while (!e && (next = strsep(&text, ":")))
        e = read_option(key, next, why);
    return e;
}

static bool begins_with_hash(const char *text)
{
    return strspn(text, "0123456789abcdefABCDEF") == KEY_HASH_DIGITS &&
           (!text[KEY_HASH_DIGITS] || strchr(" \t:", text[KEY_HASH_DIGITS]));
}

static enum err read_line(struct key *key, char *line, struct fault *why)
{
    char  *hash = line;
    size_t name_len = 0;

    if (!begins_with_hash(line) || line[KEY_HASH_DIGITS] == ':') {
        hash = strchr(line, ':');
        name_len = hash ? (size_t)(hash - line) : 0;
        if (name_len)
            hash += 1 + strspn(hash + 1, " \t");
        if (!name_len || !begins_with_hash(hash))
            return fault_set(why, ERR_CONFIG, "not NAME:SHA256HEX, as in ann:$(printf %%s KEY | sha256sum)");
    }
    for (int i = 0; i < KEY_HASH_DIGITS; i++)
        key->hash[i] = (char)(hash[i] >= 'A' && hash[i] <= 'F' ? hash[i] + 32 : hash[i]);
    key->name = xcalloc(1, name_len + 1);
    memcpy(key->name, line, name_len);
    key->role = ROLE_ADMIN;
    key->is_plain = true;
    key->weight = 1;
    return hash[KEY_HASH_DIGITS] == ':' ? read_rights(key, hash + KEY_HASH_DIGITS + 1, why) : ERR_OK;
}

enum err keyfile_read(const char *setting, const char *path, struct key **keys, int *count, struct fault *why)
{
    struct buf   text = {0};
    struct key  *all = NULL;
    struct fault inner;
    char        *rest, *line;
    int          number = 0, n = 0;
    enum err     e = textfile_read(path, FILE_BYTES_MAX, &text, &inner);

    if (e)
        fault_set(why, e, "%s %s", setting, inner.detail);
    rest = text.data;
    while (!e && (line = text_next_line(&rest, &number))) {
        if (*line == '#')
            continue;
        all = xrealloc(all, (size_t)(n + 1) * sizeof *all);
        all[n] = (struct key){0};
        if (read_line(&all[n++], line, &inner))
            e = fault_set(why, ERR_CONFIG, "%s %.120s, line %d: %s", setting, path, number, inner.detail);
    }
    if (!e && !n)
        e = fault_set(why, ERR_CONFIG, "%s %.120s holds no key", setting, path);
    buf_free(&text);
    if (e) {
        keys_free(all, n);
        return e;
    }
    *keys = all;
    *count = n;
    return ERR_OK;
}

void keys_free(struct key *keys, int count)
{
    for (int i = 0; i < count; i++)
        free(keys[i].name);
    free(keys);
}
