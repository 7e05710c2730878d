/* SPDX-License-Identifier: Apache-2.0 */
/* secrets.c - finds tokens by their start (launcher/fleet/access/token_file.py), and other secrets by their place. */
#include "cli/program/secrets.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"

#define HEAD_BYTES 1024
#define USUAL_NAMES "@(*token|*key|*curlrc|*voucher|*invitation*)"
#define DIGITS_MIN 24
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

static const char *const prefixes[] = {"millrace-token-", "millrace-owner-", "millrace-voucher-",
                                       "millrace-invitation-"};
static const char *const data_folder_has[] = {"lock", "state.json", "rabbitmq", "ready"};
static const struct {
    const char *name, *data_folder; /* the latter relative to the folder that has the name */
} places[] = {{"password", "."}, {"worker-key", "."},     {"environments.json", "."}, {"rabbitmq", "."},
              {"redis", "."},    {"authority.key", ".."}, {"gateway.key", ".."}};

bool has_secret_text(int fd)
{
    char    head[HEAD_BYTES + 1];
    ssize_t got = pread(fd, head, HEAD_BYTES, 0);
    size_t  len = 0;

    for (ssize_t i = 0; i < got; i++)
        if (head[i]) /* UTF-16 */
            head[len++] = head[i];
    head[len] = '\0';
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        for (const char *at = head; (at = strstr(at, prefixes[i])); at++)
            if (strspn(at + strlen(prefixes[i]), BASE64) >= DIGITS_MIN)
                return true;
    return false;
}

static bool is_secret_with_usual_name(const char *path)
{
    int  fd = fnmatch(USUAL_NAMES, basename(path), FNM_EXTMATCH) ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    bool is_secret = fd >= 0 && has_secret_text(fd);

    if (fd >= 0)
        close(fd);
    return is_secret;
}

static bool is_secret_place(const char *path)
{
    const char *name = basename(path);
    bool        is_found = false;

    for (size_t i = 0; i < sizeof places / sizeof *places && !is_found; i++) {
        is_found = strcmp(name, places[i].name) == 0;
        for (size_t k = 0; k < sizeof data_folder_has / sizeof *data_folder_has && is_found; k++) {
            char *sign = xprintf("%.*s%s/%s", (int)(name - path), path, places[i].data_folder, data_folder_has[k]);

            is_found = access(sign, F_OK) == 0;
            free(sign);
        }
    }
    return is_found;
}

static bool leads_into_secret_place(const char *path)
{
    char *real = realpath(path, NULL);
    bool  is_found = false;

    for (char *slash; real && !is_found && (slash = strrchr(real, '/')); *slash = '\0')
        is_found = is_secret_place(real);
    free(real);
    return is_found;
}

bool is_fleet_secret(const char *path, const struct stat *target, bool is_entry)
{
    return (is_entry ? is_secret_place(path) : leads_into_secret_place(path)) ||
           (S_ISREG(target->st_mode) && is_secret_with_usual_name(path));
}
