/* SPDX-License-Identifier: Apache-2.0 */
/* man.c - millrace man: prints the manual page, from the tables that the parser reads. The build installs it. */
#include "cli/cli.h"
#include "common/man.h"

static void put_options(const struct option *table)
{
    for (const struct option *o = table; o->name; o++) {
        char letter[] = {'-', o->letter, ',', ' ', '\0'}, term[64];
        bool is_joined = o->type == OPTION_FLAG && o->value;

        snprintf(term, sizeof term, "%s--%s%s", o->letter ? letter : "", o->name, is_joined ? o->value : "");
        man_term(term, is_joined ? NULL : o->value);
        man_text(o->help);
        puts(".");
    }
}

static void put_verb(const struct verb *v)
{
    printf(".SS \"%s%s%s\"\n", v->name, *v->operands ? " " : "", v->operands);
    man_text(v->summary);
    puts(".");
    if (v->text)
        man_text(v->text);
    puts(".PP\n.RS\n.nf");
    man_text(v->examples);
    puts(".fi\n.RE");
    if (v->options)
        put_options(v->options);
}

static enum outcome run(struct cli *cli)
{
    man_begin("millrace", 1, "the client of a Millrace gateway");
    puts(".SH SYNOPSIS\n.B millrace\n[\\fIOPTION\\fR...] \\fIVERB\\fR [\\fIOPERAND\\fR...]\n"
         ".SH DESCRIPTION\n"
         "Sends jobs to a fleet of workers by way of its gateway, follows them and fetches what they computed.\n"
         "What scripts read goes to stdout, everything else to stderr, a line beginning with \"millrace:\" for each\n"
         "thing that went wrong. While the gateway cannot be reached or is busy, a call is repeated as long as\n"
         "\\fB\\-\\-patience\\fR allows; a repeated submit makes one job. Behind \"\\-\\-\" all words are operands.\n"
         ".SH OPTIONS\nThese are taken before the verb or behind it.");
    put_options(common_options);
    puts(".SH VERBS");
    for (const struct verb *const *v = cli->line.verbs; *v; v++)
        if (!(*v)->is_hidden) {
            put_verb(*v);
            for (const struct verb *sub = (*v)->subverbs; sub && sub->name; sub++)
                put_verb(sub);
        }
    puts(".SH EXIT STATUS");
#define EXIT(name, status, sentence)                                                                                   \
    man_term(#status, NULL);                                                                                           \
    man_text(sentence);                                                                                                \
    puts(".");
#include "cli/exits.def"
#undef EXIT
    puts(".SH ENVIRONMENT\n.TP\n.B MILLRACE_URL\nThe gateway, or several with commas between, where \\fB\\-\\-url\\fR "
         "does not name one."
         " The next one is asked when one cannot be reached or is busy.\n"
         ".TP\n.B MILLRACE_API_KEY\nThe key, or @FILE, where \\fB\\-\\-key\\fR gives none. Others on the machine see a "
         "command line, not this. The file of \\fBinvite\\fR also gives the gateway and its authority.\n"
         ".TP\n.B MILLRACE_PROXY\nAn HTTP proxy for all calls: http://[USER:PASSWORD@]HOST:PORT. No other is used.\n"
         ".TP\n.B MILLRACE_TLS_GATEWAY_CA_FILE\nThe file of \\fB\\-\\-cacert\\fR, where that is not given.\n"
         ".TP\n.B MILLRACE_TLS_CA_FILE\nThe same, where neither is given.");
    puts(".SH EXAMPLES\n.nf\nmillrace matmul A.npy B.npy \\-o C.npy\n"
         "id=$(millrace submit hash iterations=1000000 \\-f photo.jpg)\n"
         "millrace wait \"$id\" && millrace result \"$id\"\nmillrace ls \\-\\-state failed \\-\\-json\n.fi");
    return EXIT_OK;
}

const struct verb verb_man = {
    .name = "man",
    .operands = "",
    .summary = "Print the manual page in the format of man",
    .examples = "millrace man | man -l -\n",
    .is_offline = true,
    .is_hidden = true,
    .run = run,
};
