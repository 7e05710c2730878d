/* SPDX-License-Identifier: Apache-2.0 */
/* main.c - millrace, the client of a gateway: reads the command line and hands over to a verb. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/client/calls.h"
#include "cli/client/http.h"
#include "cli/client/invitation.h"
#include "cli/client/vouchers.h"
#include "cli/durable.h"
#include "cli/interrupt.h"
#include "cli/client/localkey.h"
#include "cli/messages.h"
#include "common/str.h"
#include "common/textfile.h"

static const struct verb *const verbs[] = {
#define VERB(name) &verb_##name,
#define HEADING(text)
#include "cli/verbs.def"
#undef HEADING
#undef VERB
    NULL,
};

/* ---- the gateway ------------------------------------------------------------ */

/* An empty variable counts as absent. */
static const char *variable(const char *name, const char *fallback)
{
    const char *value = getenv(name);

    return value && *value ? value : fallback;
}

static enum outcome open_http(struct cli *cli, const struct http_config *config)
{
    struct fault why;
    enum outcome o = http_new(config, &cli->http, &why);

    return o ? give_up(o, "%s", why.detail) : EXIT_OK;
}

/* source: the invitation's file, or else the option or variable. */
static enum outcome connect_by_invitation(struct cli *cli, struct http_config config, const char *source)
{
    struct invitation invitation;
    enum outcome      o = EXIT_OK;

    if (!invitation_read(config.key, &invitation))
        o = give_up(EXIT_LOCAL, "%s: " INVITATION_DAMAGED, source);
    config.key = invitation.key;
    config.authority = invitation.authority;
    if (!config.url)
        config.url = invitation.urls;
    if (!o && strstr(config.url, "http://"))
        o = give_up(EXIT_USAGE, "an invitation needs HTTPS, and has its fleet's address; unset MILLRACE_URL and omit "
                                "--url, or give one with https://");
    if (!o)
        o = open_http(cli, &config);
    invitation_fini(&invitation);
    return o;
}

/* The files of a fleet on this machine supply what the user has not given. */
static enum outcome connect_by_key(struct cli *cli, struct http_config config)
{
    char               *secure_url = NULL;
    struct local_access local = {0};
    enum outcome        o;

    if (!config.url)
        config.url = "http://127.0.0.1:8080";
    if (!config.proxy) /* the key of this machine must not leave it */
        local = local_access(config.url);
    if (!config.key && !config.proxy) {
        config.key = local.key;
        config.is_key_found = local.key;
        config.key_source = "the file that `up` wrote into ~/.config/millrace";
    }
    if (local.authority)
        config.url = secure_url = xprintf("https%s", strchr(config.url, ':'));
    if (!config.ca_file)
        config.ca_file = local.authority;
    o = open_http(cli, &config);
    free(secure_url);
    free(local.authority);
    free(local.key);
    return o;
}

static enum outcome connect_gateway(struct cli *cli)
{
    const char        *ca_file = variable("MILLRACE_TLS_GATEWAY_CA_FILE", variable("MILLRACE_TLS_CA_FILE", NULL));
    const char        *file = NULL;
    char              *text = NULL;
    struct http_config config = {.patience = &cli->patience};
    struct fault       why;
    enum outcome       o;

    config.url = line_text(&cli->line, OPTION_URL, variable("MILLRACE_URL", NULL));
    config.key = line_text(&cli->line, OPTION_KEY, variable("MILLRACE_API_KEY", NULL));
    config.ca_file = line_text(&cli->line, OPTION_CACERT, ca_file);
    config.proxy = variable("MILLRACE_PROXY", NULL);
    config.key_source = line_has(&cli->line, OPTION_KEY) ? "--key" : "MILLRACE_API_KEY";
    cli->patience.fixed_ms = line_count(&cli->line, OPTION_PATIENCE, -1) * 1000;
    cli->patience.is_terminal = isatty(STDERR_FILENO);
    if (config.key && config.key[0] == '@') {
        file = config.key + 1;
        if (textfile_read_key(file, &text, &why))
            return give_up(EXIT_LOCAL, "the file of the key, %s", why.detail);
        config.key = text;
    } else if (config.key && !fnmatch("*.invitation", config.key, 0) && !access(config.key, F_OK)) {
        return give_up(EXIT_USAGE, "%s names a file; write @%s", config.key_source, config.key);
    }
    o = file ? invitation_check_file(file, text, config.url != NULL) : EXIT_OK;
    if (!o && config.key && is_invitation(config.key))
        o = connect_by_invitation(cli, config, file ? file : config.key_source);
    else if (!o)
        o = connect_by_key(cli, config);
    free(text);
    return o;
}

/* ---- the program ------------------------------------------------------------ */

static enum outcome run(struct cli *cli)
{
    const struct verb *verb = cli->line.verb;
    enum outcome       o;

    if (line_has(&cli->line, OPTION_VERSION)) {
        puts("millrace " MILLRACE_VERSION);
        return EXIT_OK;
    }
    if (line_has(&cli->line, OPTION_HELP)) {
        help_print(stdout, verb);
        return EXIT_OK;
    }
    if (!verb) {
        help_print(stderr, NULL);
        return EXIT_USAGE;
    }
    line_warn_of_repeats(&cli->line);
    o = verb->is_offline ? EXIT_OK : connect_gateway(cli);
    if (!o)
        o = verb->run(cli);
    if (o == EXIT_REFUSED && cli->http && http_may_be_too_old(cli->http))
        call_compare_versions(cli);
    if (!o && verb->prunes)
        vouchers_prune(cli, false, 0);
    return o;
}

/* A standard descriptor that was closed is opened so that using it is a fault: what this program opens would have its
 * number, and what is printed would go there. */
static void fill_standard(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            (void)!open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY); /* it gets the lowest number */
}

/* Other schedulers have options for what are parameters here. */
static void suggest_param(const struct verb *verb, const char *option)
{
    static const char *const examples[][2] = {{"--cores", "cores=2"},      {"--cpus", "cores=2"},
                                              {"--memory", "memory=12G"},  {"--mem", "memory=12G"},
                                              {"--timeout", "timeout=6h"}, {"--time", "timeout=6h"},
                                              {"--pool", "pool=NAME"},     {"--partition", "pool=NAME"},
                                              {"--queue", "pool=NAME"},    {"--memory-max", "memory_max=64G"}};

    for (const struct option *o = verb ? verb->options : NULL; o && o->name; o++)
        for (size_t i = 0; !strcmp(o->name, "param") && i < sizeof examples / sizeof *examples; i++)
            if (span_is(option, strcspn(option, "="), examples[i][0]))
                complain("a job asks for that with a parameter, as in --param %s", examples[i][1]);
}

int main(int argc, char **argv)
{
    struct cli   cli = {0};
    struct fault why;
    enum outcome o;

    fill_standard();
    interrupt_init();
    if (line_parse(verbs, argc, argv, &cli.line, &why)) {
        cli.is_json = line_has(&cli.line, OPTION_JSON);
        o = run(&cli);
    } else {
        o = give_up(EXIT_USAGE, "%s", why.detail);
        if (cli.line.unknown_option)
            suggest_param(cli.line.verb, cli.line.unknown_option);
    }
    if ((fflush(stdout) || ferror(stdout)) && !o)
        o = give_up(EXIT_LOCAL, "output: %s", strerror(errno));
    if (durable_sync() && !o)
        o = EXIT_LOCAL;
    http_free(cli.http);
    line_free(&cli.line);
    return (int)o;
}
