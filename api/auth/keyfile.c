/* SPDX-License-Identifier: Apache-2.0 */
/* keyfile.c - parses a key file. A line is one of
 *
 *   NAME:HASH [FILE] [ROLE [OPTION=VALUE]...] [# COMMENT]
 *   HASH [NAME [ROLE [OPTION=VALUE]...]] [# COMMENT]
 *
 * A blank comes before FILE, a trailing NAME and the comment; colons or blanks separate the role and the options. FILE
 * is what sha256sum prints after the hash, "-" for a pipe. A key without a role is an admin, so a word that might be a
 * mistyped restriction is an error and is never skipped. */
#include "api/auth/keyfile.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/amount.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/job/job_options.h"
#include "common/job/pool_names.h"
#include "common/str.h"
#include "common/text.h"
#include "common/textfile.h"

#define FILE_BYTES_MAX (16u << 20)
#define RATE_MAX 1000000 /* the store counts in microseconds */
#define DAY_MS INT64_C(86400000)
#define WEIGHT_MAX 1000
#define SLOTS_MAX 10000
#define BLANKS " \t"
#define NO_BREAK_SPACE "\xc2\xa0"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

static const char *const roles[ROLE_COUNT] = {
    [ROLE_SUBMIT] = "submit", [ROLE_READ] = "read", [ROLE_ADMIN] = "admin", [ROLE_WORKER] = "worker"};

const char *role_name(enum role role) { return roles[role]; }

/* ---- options ----------------------------------------------------------------- */

/* The key is valid until the end of that day in UTC. */
static bool read_expires(struct key *key, const char *value)
{
    struct buf time = {0};
    int64_t    day;

    buf_printf(&time, "%sT00:00:00Z", value);
    day = wall_parse(time.data);
    buf_free(&time);
    if (day < 0)
        return false;
    key->expires_ms = day + DAY_MS;
    return true;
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
    return amount_read(value, UNIT_COUNT, &key->quota.waiting) && key->quota.waiting;
}

static bool read_bytes(struct key *key, const char *value)
{
    return amount_read(value, UNIT_BYTES, &key->quota.bytes) && key->quota.bytes;
}

static bool read_whole(const char *value, int64_t max, int64_t *out)
{
    *out = strspn(value, "0123456789") == strlen(value) ? strtoll(value, NULL, 10) : 0;
    return *out >= 1 && *out <= max;
}

static bool read_weight(struct key *key, const char *value) { return read_whole(value, WEIGHT_MAX, &key->weight); }
static bool read_slots(struct key *key, const char *value) { return read_whole(value, SLOTS_MAX, &key->slots); }

static bool read_pools(struct key *key, const char *value)
{
    key->pool_count = pool_names_read(value, key->pools);
    return key->pool_count > 0;
}

static bool read_environments(struct key *key, const char *value)
{
    key->environments = xstrdup(value);
    return *value && *value != ',' && !strstr(value, ",,") && value[strlen(value) - 1] != ',' && !strchr(value, '=');
}

static bool read_commands(struct key *key, const char *value)
{
    key->has_no_commands = !strcmp(value, "none");
    return key->has_no_commands;
}

static bool read_idempotency(struct key *key, const char *value)
{
    key->shares_idempotency = !strcmp(value, "shared") && key->role == ROLE_ADMIN;
    return key->shares_idempotency;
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
    {"pools", read_pools, POOL_NAMES_WANTED},
    {"environments", read_environments, "names with commas between, such as python3,builder"},
    {"commands", read_commands, "only the value none"},
    {"idempotency", read_idempotency, "only the value shared, and only with the role admin"},
};
#define FIRST_OPTIONS 6 /* of release 0.3.0. Older files may have the others in comments, such as "# pools=" */
#define OPTION_COUNT (sizeof options / sizeof *options)

/* seen: a bit for each option already read from this line. */
static enum err read_option(struct key *key, char *text, unsigned *seen, struct fault *why)
{
    char *value = strchr(text, '=');

    if (value)
        *value++ = 0;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (strcmp(text, options[i].name) != 0)
            continue;
        if (*seen & 1u << i)
            return fault_set(why, ERR_CONFIG, "%s= is given twice; remove one", text);
        *seen |= 1u << i;
        return value && options[i].read(key, value)
                   ? ERR_OK
                   : fault_set(why, ERR_CONFIG, "%s= takes %s", text, options[i].wants);
    }
    return fault_set(why, ERR_CONFIG,
                     "there is no option '%.40s': a role is followed by expires=, weight=, slots=, pools=, "
                     "environments=, commands=, idempotency=, rate=, waiting= or bytes=",
                     text);
}

/* ---- what follows the hash ---------------------------------------------------------- */

/* Takes a separator and the field after it from *rest. Owned; "" if a colon has no field. */
static char *take_field(const char **rest)
{
    const char *start = *rest + strspn(*rest, BLANKS);
    size_t      len;

    if (*start == ':')
        start += 1 + strspn(start + 1, BLANKS);
    len = strcspn(start, BLANKS ":");
    *rest = start + len;
    return xmemdup(start, len);
}

static enum err read_role(struct key *key, const char *text, struct fault *why)
{
    int role = 0;

    while (role < ROLE_COUNT && strcmp(text, roles[role]) != 0)
        role++;
    if (role == ROLE_COUNT)
        return fault_set(why, ERR_CONFIG,
                         "there is no role '%.40s'; it is submit, read, admin or worker, and a comment begins with #",
                         text);
    if (!*key->name)
        return fault_set(why, ERR_CONFIG, "a key with a role needs a name: write NAME:SHA256HEX:%s", text);
    if (text_check("the key's name", key->name, (size_t)job_options[JOB_OPTION_sender].most, "", why))
        return why->err = ERR_CONFIG; /* jobs could not carry it as their sender */
    key->role = (enum role)role;
    key->is_plain = key->shares_idempotency = false;
    return ERR_OK;
}

static enum err read_rights(struct key *key, const char *rest, struct fault *why)
{
    unsigned seen = 0;
    enum err e = ERR_OK;

    while (!e && *rest) {
        char *field = take_field(&rest);

        e = key->is_plain ? read_role(key, field, why) : read_option(key, field, &seen, why);
        free(field);
    }
    return e;
}

/* True if word can only be what sha256sum printed or a name, and not a role or an option, even a mistyped one. */
static bool is_label(const char *word, bool has_name)
{
    const char *dot = strrchr(word, '.');

    if (!strcmp(word, "-"))
        return true;
    if (!*word || *word == '-' || strpbrk(word, "=,;|#()[]\v\f") || strstr(word, NO_BREAK_SPACE))
        return false;
    for (int role = 0; role < ROLE_COUNT; role++)
        if (role != ROLE_ADMIN && !strcasecmp(word, roles[role]))
            return false;
    return !has_name || (dot && dot[1]);
}

/* Takes the word that sha256sum prints after the hash, if there is one. It becomes the name of a key that has rights
 * and no other name. An admin key stays nameless, because other versions in the same fleet know it that way and would
 * not find the sender of its schedules and callbacks. */
static void read_label(struct key *key, const char **rest)
{
    const char *after = *rest;
    char       *word;
    bool        is_binary; /* sha256sum -b puts a star before the file's name */

    if (after[strspn(after, BLANKS)] == ':')
        return;
    word = take_field(&after);
    is_binary = *word == '*';
    if (is_label(word + is_binary, *key->name && !is_binary)) {
        *rest = after;
        if (*after && !*key->name && strcmp(word + is_binary, "-") != 0) {
            free(key->name);
            key->name = xstrdup(word + is_binary);
        }
    }
    free(word);
}

/* True if comment has a restriction, ":ROLE" or "OPTION=", as it does when rights were appended to its line. */
static bool has_rights(const char *comment)
{
    for (const char *at = comment; *at; at++) {
        for (int role = 0; *at == ':' && role < ROLE_COUNT; role++)
            if (role != ROLE_ADMIN && starts_with(at + 1, roles[role]) &&
                strchr(BLANKS ":", at[1 + strlen(roles[role])]))
                return true;
        for (size_t i = 0; strchr(BLANKS ":#", *at) && i < OPTION_COUNT; i++)
            if (starts_with(at + 1, options[i].name) && at[1 + strlen(options[i].name)] == '=' &&
                (*at == ':' || i < FIRST_OPTIONS))
                return true;
    }
    return false;
}

/* Ends text before its comment and the blanks that lead to it. */
static enum err cut_comment(char *text, struct fault *why)
{
    for (char *at = text; *at; at++) {
        size_t blanks = strspn(at, BLANKS);

        if (blanks && at[blanks] == '#') {
            if (has_rights(at))
                return fault_set(why, ERR_CONFIG, "the comment has a role or an option; move that before the #");
            *at = '\0';
            break;
        }
        at += blanks ? blanks - 1 : 0;
    }
    return ERR_OK;
}

/* ---- lines ----------------------------------------------------------------------- */

static bool begins_with_hash(const char *text)
{
    return strspn(text, "0123456789abcdefABCDEF") == KEY_HASH_DIGITS &&
           (!text[KEY_HASH_DIGITS] || strchr(BLANKS ":", text[KEY_HASH_DIGITS]));
}

static enum err read_line(struct key *key, char *line, struct fault *why)
{
    char       *hash = line;
    const char *rest;
    size_t      name_len = 0;

    if (*line == ';' || starts_with(line, "//")) /* else the mark becomes part of the name, and the key stays valid */
        return fault_set(why, ERR_CONFIG, "a comment begins with #, and a name does not begin with ; or //");
    if (!begins_with_hash(line) || line[KEY_HASH_DIGITS] == ':') {
        hash = strchr(line, ':');
        name_len = hash ? (size_t)(hash - line) : 0;
        if (name_len)
            hash += 1 + strspn(hash + 1, BLANKS);
        if (!name_len || !begins_with_hash(hash))
            return fault_set(why, ERR_CONFIG,
                             "not NAME:SHA256HEX:ROLE, as in ann:$(printf %%s KEY | sha256sum):submit");
    }
    for (int i = 0; i < KEY_HASH_DIGITS; i++)
        key->hash[i] = (char)(hash[i] >= 'A' && hash[i] <= 'F' ? hash[i] + 32 : hash[i]);
    key->name = xmemdup(line, name_len);
    key->role = ROLE_ADMIN;
    key->is_plain = key->shares_idempotency = true;
    if (cut_comment(hash, why))
        return ERR_CONFIG;
    rest = hash + KEY_HASH_DIGITS;
    read_label(key, &rest);
    return read_rights(key, rest, why);
}

/* A gateway without a key file enforces no limit, so a line that asks for one cannot be honoured. */
static enum err check_program_key(const struct key *key, struct fault *why)
{
    if (key->role == ROLE_READ || key->role == ROLE_WORKER)
        return fault_set(why, ERR_CONFIG,
                         "every key of this file may send programs, which the role %s may not; remove the line, or "
                         "use MILLRACE_API_KEY_FILE",
                         roles[key->role]);
    if (key->quota.rate || key->quota.waiting || key->quota.bytes || key->weight || key->slots || key->environments ||
        key->has_no_commands)
        return fault_set(why, ERR_CONFIG,
                         "expires= and pools= are the only options of this file; limits need MILLRACE_API_KEY_FILE");
    return ERR_OK;
}

/* Skips byte-order marks, which concatenated files have in the middle, blanks and no-break spaces. */
static char *skip_invisible(char *line)
{
    for (;;) {
        line += strspn(line, BLANKS);
        if (starts_with(line, BYTE_ORDER_MARK))
            line += strlen(BYTE_ORDER_MARK);
        else if (starts_with(line, NO_BREAK_SPACE))
            line += strlen(NO_BREAK_SPACE);
        else
            return line;
    }
}

/* ---- lines that have a key or a name in common ------------------------------------- */

static int by_hash(const void *left, const void *right)
{
    const struct key *a = left, *b = right;
    int               order = strcmp(a->hash, b->hash);

    return order ? order : a->line - b->line;
}

static int by_name(const void *left, const void *right)
{
    const struct key *a = left, *b = right;
    int               order = strcmp(a->name, b->name);

    return order ? order : a->line - b->line;
}

static int by_line(const void *left, const void *right)
{
    return ((const struct key *)left)->line - ((const struct key *)right)->line;
}

static bool has_same_rights(const struct key *a, const struct key *b)
{
    if (a->is_plain || b->is_plain)
        return a->is_plain == b->is_plain;
    return !strcmp(a->name, b->name) && a->role == b->role && a->expires_ms == b->expires_ms &&
           a->shares_idempotency == b->shares_idempotency && a->weight == b->weight && a->slots == b->slots &&
           !memcmp(&a->quota, &b->quota, sizeof a->quota);
}

/* A request matches one line, so another line of the same key must not differ from it. Reorders the keys. *line: that
 * of the error. */
static enum err check_repeats(struct key *keys, int count, int *line, struct fault *why)
{
    qsort(keys, (size_t)count, sizeof *keys, by_hash);
    for (int i = 1; i < count; i++) {
        if (strcmp(keys[i - 1].hash, keys[i].hash) != 0 || has_same_rights(&keys[i - 1], &keys[i]))
            continue;
        *line = keys[i].line;
        return fault_set(why, ERR_CONFIG, "line %d has the same key with another name or other rights; remove one",
                         keys[i - 1].line);
    }
    return ERR_OK;
}

/* 0 means that no value was written. */
static int64_t lowest(int64_t a, int64_t b) { return !a || (b && b < a) ? b : a; }

/* Gives all keys of one name the environments= of each, and commands=none if one has it. */
static void share_programs(struct key *keys, int count)
{
    struct buf all = {0};
    bool       has_no_commands = false;

    for (int i = 0; i < count; i++) {
        has_no_commands |= keys[i].has_no_commands;
        if (keys[i].environments)
            buf_printf(&all, "%s%s", all.len ? "," : "", keys[i].environments);
    }
    for (int i = 0; i < count; i++) {
        free(keys[i].environments);
        keys[i].environments = all.len ? xstrdup(all.data) : NULL;
        keys[i].has_no_commands = has_no_commands;
    }
    buf_free(&all);
}

/* weight= and slots= belong to the name: each of its keys gets the lowest that any of them has. Reorders the keys. */
static void share_by_name(struct key *keys, int count)
{
    qsort(keys, (size_t)count, sizeof *keys, by_name);
    for (int first = 0, end = 0; first < count; first = end) {
        int64_t weight = 0, slots = 0;

        for (; end < count && !strcmp(keys[end].name, keys[first].name); end++) {
            weight = lowest(weight, keys[end].weight);
            slots = lowest(slots, keys[end].slots);
        }
        for (int i = first; i < end; i++) {
            keys[i].weight = weight ? weight : 1;
            keys[i].slots = slots;
        }
        share_programs(keys + first, end - first);
    }
}

/* pools= belongs to the name too, since a job has only that. *line: that of the error. */
static enum err share_pools(struct key *keys, int count, int *line, struct fault *why)
{
    qsort(keys, (size_t)count, sizeof *keys, by_name);
    for (int first = 0, end = 0; first < count; first = end) {
        struct key limited = {0};

        for (; end < count && !strcmp(keys[end].name, keys[first].name); end++) {
            if (!keys[end].pool_count)
                continue;
            *line = keys[end].line;
            if (limited.pool_count && memcmp(limited.pools, keys[end].pools, sizeof limited.pools) != 0)
                return fault_set(why, ERR_CONFIG, "line %d gives the same name other pools=; write one list in both",
                                 limited.line);
            limited = keys[end];
        }
        for (int i = first; i < end; i++) {
            memcpy(keys[i].pools, limited.pools, sizeof limited.pools);
            keys[i].pool_count = limited.pool_count;
        }
    }
    return ERR_OK;
}

/* ---- the file ---------------------------------------------------------------------- */

static void key_fini(struct key *key)
{
    free(key->name);
    free(key->environments);
}

/* Appends to *keys until the end of *text, or until a line with an error. *number: the last line that was read. */
static enum err read_lines(char **text, unsigned flags, struct key **keys, int *count, int *number, struct fault *why)
{
    for (char *line; (line = text_next_line(text, number));) {
        struct key key = {.line = *number};

        line = skip_invisible(line);
        if (!*line || *line == '#')
            continue;
        if (read_line(&key, line, why) || (flags & KEYFILE_PROGRAMS_ONLY && check_program_key(&key, why))) {
            key_fini(&key);
            return ERR_CONFIG;
        }
        *keys = xrealloc(*keys, (size_t)(*count + 1) * sizeof **keys);
        (*keys)[(*count)++] = key;
    }
    return ERR_OK;
}

enum err keyfile_read(const char *setting, const char *path, unsigned flags, struct key **keys, int *count,
                      struct fault *why)
{
    struct buf   text = {0};
    struct key  *all = xcalloc(1, sizeof *all); /* never NULL, even without keys */
    struct fault inner;
    int          number = 0, n = 0;
    enum err     e = textfile_read(path, FILE_BYTES_MAX, &text, &inner);
    char        *rest = text.data;

    if (e)
        fault_set(why, e, "%s %s", setting, inner.detail);
    else if (read_lines(&rest, flags, &all, &n, &number, &inner) || check_repeats(all, n, &number, &inner) ||
             share_pools(all, n, &number, &inner))
        e = fault_set(why, ERR_CONFIG, "%s %.120s, line %d: %s", setting, path, number, inner.detail);
    else if (!n && !(flags & KEYFILE_MAY_BE_EMPTY))
        e = fault_set(why, ERR_CONFIG, "%s %.120s holds no key", setting, path);
    buf_free(&text);
    if (e) {
        keys_free(all, n);
        return e;
    }
    share_by_name(all, n);
    qsort(all, (size_t)n, sizeof *all, by_line);
    *keys = all;
    *count = n;
    return ERR_OK;
}

void keys_free(struct key *keys, int count)
{
    for (int i = 0; i < count; i++)
        key_fini(&keys[i]);
    free(keys);
}

/* ---- a file with errors ------------------------------------------------------------- */

static int hash_to_key(const void *hash, const void *key) { return strcmp(hash, ((const struct key *)key)->hash); }

/* The line of this hash among lines sorted by hash. NULL if it has none, or several that differ. */
static const struct key *find_line(const char *hash, const struct key *lines, int count)
{
    const struct key *first = bsearch(hash, lines, (size_t)count, sizeof *lines, hash_to_key);

    while (first && first > lines && !hash_to_key(hash, first - 1))
        first--;
    for (const struct key *other = first; first && other < lines + count && !hash_to_key(hash, other); other++)
        if (!has_same_rights(first, other))
            return NULL;
    return first;
}

/* A limit of the whole name may stand in a line that has an error now, so the earlier limits still apply. */
static struct key with_earlier_limits(struct key key, const struct key *earlier)
{
    key.name = xstrdup(key.name);
    key.environments = key.environments ? xstrdup(key.environments) : NULL;
    key.has_no_commands |= earlier->has_no_commands;
    key.slots = lowest(key.slots, earlier->slots);
    key.weight = lowest(key.weight, earlier->weight);
    if (earlier->pool_count) {
        memcpy(key.pools, earlier->pools, sizeof key.pools);
        key.pool_count = earlier->pool_count;
    }
    return key;
}

bool keyfile_keep_listed(const char *path, unsigned flags, struct key *keys, int *count)
{
    struct buf   text = {0};
    struct key  *lines = xcalloc(1, sizeof *lines);
    struct fault ignored;
    int          number = 0, line_count = 0, kept = 0;
    int          fd = open(path, O_RDONLY | O_CLOEXEC);
    bool         is_read = fd >= 0 && !read_to_end(fd, FILE_BYTES_MAX, &text);
    char        *rest;

    if (fd >= 0)
        close(fd);
    textfile_plain(&text);
    rest = text.data;
    for (size_t i = 0; i < text.len; i++)
        if (!text.data[i])
            text.data[i] = '?'; /* spoils only its own line */
    while (is_read && read_lines(&rest, flags, &lines, &line_count, &number, &ignored))
        continue;
    qsort(lines, (size_t)line_count, sizeof *lines, by_hash);
    for (int i = 0; i < *count; i++) {
        struct key        earlier = keys[i];
        const struct key *line = find_line(earlier.hash, lines, line_count);

        if (line)
            keys[kept++] = with_earlier_limits(*line, &earlier);
        key_fini(&earlier);
    }
    *count = kept;
    share_by_name(keys, kept);
    qsort(keys, (size_t)kept, sizeof *keys, by_line);
    keys_free(lines, line_count);
    buf_free(&text);
    return is_read;
}
