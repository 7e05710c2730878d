/* SPDX-License-Identifier: Apache-2.0 */
/* key_local.c - credentials from environment variables, from AWS's shared credentials file, or none. */
#include <string.h>
#include <strings.h>

#include "common/clock.h"
#include "common/s3/key_source.h"
#include "common/textfile.h"

#define FILE_MAX_BYTES (1 << 20)
#define FILE_REREAD_MS 1000
#define BLANKS " \t"

static enum err fetch_none(const struct s3_fetch *f, struct s3_key *out, struct fault *why)
{
    (void)f;
    (void)why;
    *out = s3_key_of("", "", NULL, WALL_MAX_MS);
    return ERR_OK;
}

const struct s3_key_source s3_from_nowhere = {"none", true, WALL_MAX_MS, NULL, fetch_none};

static enum err fetch_environment(const struct s3_fetch *f, struct s3_key *out, struct fault *why)
{
    const char *id = s3_variable("AWS_ACCESS_KEY_ID", NULL), *secret = s3_variable("AWS_SECRET_ACCESS_KEY", NULL);

    (void)f;
    if (!id || !secret)
        return fault_set(why, ERR_CONFIG, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    *out = s3_key_of(id, secret, getenv("AWS_SESSION_TOKEN"), WALL_MAX_MS);
    return ERR_OK;
}

const struct s3_key_source s3_from_environment = {"environment", true, WALL_MAX_MS, NULL, fetch_environment};

static enum err locate_file(struct buf *place, struct fault *why)
{
    const char *path = s3_variable("AWS_SHARED_CREDENTIALS_FILE", NULL), *home = s3_variable("HOME", NULL);

    if (path)
        buf_text(place, path);
    else if (home)
        buf_printf(place, "%s/.aws/credentials", home);
    else
        return fault_set(why, ERR_CONFIG, "write file:PATH, or set AWS_SHARED_CREDENTIALS_FILE");
    return ERR_OK;
}

static char *trim(char *text)
{
    size_t len = strlen(text);

    while (len && strchr(BLANKS, text[len - 1]))
        text[--len] = '\0';
    return text + strspn(text, BLANKS);
}

/* Points the texts of *found into `text`, which it changes. */
static void read_profile(char *text, const char *profile, struct s3_key *found)
{
    bool is_inside = false;
    int  number = 0;

    for (char *line; (line = text_next_line(&text, &number));) {
        char *value = line;

        if (*line == '[') {
            line[strcspn(line, "]")] = '\0';
            is_inside = !strcmp(trim(line + 1), profile);
            continue;
        }
        line = trim(strsep(&value, "="));
        if (!is_inside || !value)
            continue;
        value += strspn(value, BLANKS);
        value[strcspn(value, BLANKS)] = '\0'; /* a comment may follow */
        if (!strcasecmp(line, "aws_access_key_id"))
            found->id = value;
        else if (!strcasecmp(line, "aws_secret_access_key"))
            found->secret = value;
        else if (!strcasecmp(line, "aws_session_token"))
            found->token = value;
    }
}

static enum err fetch_file(const struct s3_fetch *f, struct s3_key *out, struct fault *why)
{
    const char   *profile = s3_variable("AWS_PROFILE", "default");
    struct buf    text = {0};
    struct s3_key found = {0};
    enum err      e = textfile_read(f->place, FILE_MAX_BYTES, &text, why);

    if (!e)
        read_profile(text.data, profile, &found);
    if (found.id && *found.id && found.secret && *found.secret)
        *out = s3_key_of(found.id, found.secret, found.token, WALL_MAX_MS);
    else if (!e)
        e = fault_set(why, ERR_CONFIG,
                      "%s needs aws_access_key_id and aws_secret_access_key in the section [%s]; AWS_PROFILE chooses "
                      "the section",
                      f->place, profile);
    buf_free(&text);
    return e;
}

const struct s3_key_source s3_from_file = {"file", true, FILE_REREAD_MS, locate_file, fetch_file};
