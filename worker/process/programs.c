/* SPDX-License-Identifier: Apache-2.0 */
/* programs.c - see the header. */
#include "worker/process/programs.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/log.h"
#include "common/sys/executable.h"
#include "common/sys/proc_probe.h"
#include "common/textfile.h"
#include "kinds/command/spec/list.h"

#define NO_ROOMS "this host or its container allows neither namespaces nor Landlock"
#define NO_EXECUTOR "the program of no kind can be run; the events kind-not-served say why"
#define NOT_ALLOWED "; to run one trusted owner's programs unsandboxed, use --one-owner or MILLRACE_ONE_OWNER=1"
#define ONE_KEY "; to serve one trusted owner, name that key alone in \"keys\" of every environment"

void programs_find(const struct settings *settings, struct programs *out)
{
    const char *const configured[PROGRAM_COUNT] = {
#define PROGRAM(name, file) settings->name##_path,
#include "kinds/programs.def"
#undef PROGRAM
    };
    char    here[PATH_MAX];
    ssize_t len = readlink("/proc/self/exe", here, sizeof here - 1);
    char   *slash;

    here[len > 0 ? len : 0] = '\0';
    slash = strrchr(here, '/');
    *(slash ? slash + 1 : here) = '\0';
    for (int i = 0; i < PROGRAM_COUNT; i++) {
        bool is_long = !*configured[i] && strlen(here) + strlen(program_files[i]) >= PATH_MAX;

        snprintf(out->path[i], PATH_MAX, "%s", *configured[i] ? configured[i] : here);
        if (!*configured[i] && !is_long)
            strcat(out->path[i], program_files[i]);
    }
}

static enum err read_names(const char *names, bool is_wanted[KIND_COUNT], struct fault *why)
{
    char    *text = xstrdup(names), *rest = text, *name;
    enum err e = ERR_OK;

    while (!e && (name = text_next_word(&rest))) {
        int kind;

        for (char *c = name; *c; c++)
            *c = (char)tolower((unsigned char)*c);
        kind = kind_find(name);
        if (kind < 0)
            e = fault_set(why, ERR_CONFIG, "MILLRACE_KINDS names '%.32s', and there is no such kind", name);
        else
            is_wanted[kind] = true;
    }
    free(text);
    return e;
}

/* Why there can be no job of this kind; NULL: there can. Without a list of commands nobody can ask for one, and without
 * environments nobody send a program. */
static const char *lacks(const struct settings *settings, int kind)
{
    if (kind == KIND_ID_command && !*settings->commands_file)
        return "MILLRACE_KINDS names 'command', and MILLRACE_COMMANDS_FILE no commands";
    if (kind == KIND_ID_run && !*settings->environments_file)
        return "MILLRACE_KINDS names 'run', and MILLRACE_ENVIRONMENTS_FILE no environments";
    return NULL;
}

/* Whether all environments are for one key alone, and the same. */
static bool find_sender(const char *path, char out[KEY_NAME_BYTES])
{
    struct commands      *list;
    const struct command *c;
    bool                  is_one = true;

    if (commands_read(LIST_OF_ENVIRONMENTS, path, &list, &(struct fault){0}))
        return false;
    for (size_t at = 0; is_one && (c = commands_next(list, &at));) {
        is_one = c->keys && c->keys[0] && !c->keys[1] && (!*out || strcmp(out, c->keys[0]) == 0);
        snprintf(out, KEY_NAME_BYTES, "%s", is_one ? c->keys[0] : "");
    }
    commands_free(list);
    return *out != '\0';
}

static void log_warning(enum log_event event, const char *reason)
{
    if (reason)
        log_event(event, LOG_TEXT("reason", reason));
}

static void print_warning(const char *reason)
{
    if (reason)
        fprintf(stderr, "warning: %s.\n", reason);
}

/* Decides how sent programs are kept apart. False: none can run here, and refusal says why. */
static bool choose_rooms(const struct settings *settings, struct programs *programs, struct fault *refusal)
{
    struct fault why;

    programs->sandbox = sandbox_mode_find(&why);
    if (programs->sandbox == SANDBOX_NAMESPACES)
        log_warning(EVENT_NO_PROC, proc_probe_covered());
    if (programs->sandbox == SANDBOX_LANDLOCK)
        log_event(EVENT_LANDLOCK, LOG_TEXT("reason", why.detail));
    if (programs->sandbox != SANDBOX_NONE)
        return true;
    if (!settings->one_owner || !find_sender(settings->environments_file, programs->sender)) {
        fault_set(refusal, ERR_CONFIG, NO_ROOMS "%s (%s)", settings->one_owner ? ONE_KEY : NOT_ALLOWED, why.detail);
        *programs->sender = '\0';
        if (settings->in_place) /* those jobs need no sandbox */
            log_event(EVENT_NO_ROOMS, LOG_TEXT("reason", refusal->detail));
        return settings->in_place;
    }
    log_event(EVENT_ONE_OWNER, LOG_TEXT("sender", programs->sender), LOG_TEXT("reason", NO_ROOMS),
              LOG_TEXT("cause", why.detail));
    return true;
}

int programs_print_sandbox(void)
{
    struct fault      why;
    enum sandbox_mode mode = sandbox_mode_find(&why);

    print_warning(proc_probe_hidden());
    print_warning(mode == SANDBOX_NAMESPACES ? proc_probe_covered() : NULL);
    if (mode == SANDBOX_NAMESPACES)
        puts("namespaces");
    else
        printf("%s: %s\n", mode == SANDBOX_LANDLOCK ? "landlock" : "none", why.detail);
    return mode == SANDBOX_NONE ? EXIT_FAILURE : EXIT_SUCCESS;
}

enum err programs_choose_kinds(const struct settings *settings, struct programs *programs, bool is_wanted[KIND_COUNT],
                               struct fault *why)
{
    bool     is_all = settings->kinds[0] == '\0', is_any = false;
    enum err e = read_names(settings->kinds, is_wanted, why);

    log_warning(EVENT_PROC_HIDDEN, proc_probe_hidden());
    for (int i = 0; i < KIND_COUNT && !e; i++) {
        const char  *path = programs->path[kind_programs[i]];
        struct fault cause;

        is_wanted[i] |= is_all;
        if (is_all && lacks(settings, i))
            is_wanted[i] = false;
        if (i == KIND_ID_run && is_wanted[i] && !lacks(settings, i) && !choose_rooms(settings, programs, &cause)) {
            if (!is_all)
                return fault_set(why, ERR_CONFIG, "MILLRACE_KINDS names 'run', but %s", cause.detail);
            log_event(EVENT_NO_ROOMS, LOG_TEXT("reason", cause.detail));
            is_wanted[i] = false;
        }
        if (!is_wanted[i])
            continue;
        if (lacks(settings, i))
            return fault_set(why, ERR_CONFIG, "%s", lacks(settings, i));
        if (!executable_check(path, &cause)) {
            is_any = true;
            continue;
        }
        if (!is_all)
            return fault_set(why, ERR_CONFIG, "MILLRACE_KINDS names '%s', whose program %s", kinds[i]->name,
                             cause.detail);
        is_wanted[i] = false;
        log_event(EVENT_KIND_NOT_SERVED, LOG_TEXT("kind", kinds[i]->name), LOG_TEXT("path", path),
                  LOG_TEXT("reason", cause.detail));
    }
    if (e || is_any)
        return e;
    return fault_set(why, ERR_CONFIG, is_all ? NO_EXECUTOR : "MILLRACE_KINDS names no kind");
}
