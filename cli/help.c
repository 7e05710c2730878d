/* SPDX-License-Identifier: Apache-2.0 */
/* help.c - what --help and the verb help print, from the tables. */
#include <string.h>

#include "cli/cli.h"

static void print_options(FILE *to, const struct option *table)
{
    for (const struct option *o = table; o->name; o++) {
        char left[64];

        snprintf(left, sizeof left, "%c%c%s--%s%s%s", o->letter ? '-' : ' ', o->letter ? o->letter : ' ',
                 o->letter ? ", " : "  ", o->name, o->type == OPTION_FLAG ? "" : " ", o->value ? o->value : "");
        fprintf(to, "  %-24s %s\n", left, o->help);
    }
}

static void print_examples(FILE *to, const char *lines)
{
    fprintf(to, "\nExample%s:\n", strchr(lines, '\n')[1] ? "s" : "");
    for (; *lines; lines = strchr(lines, '\n') + 1)
        fprintf(to, "  %.*s\n", (int)strcspn(lines, "\n"), lines);
}

static void print_summary(FILE *to, const struct verb *verb)
{
    if (!verb->is_hidden)
        fprintf(to, "  %-13s %s\n", verb->name, verb->summary);
}

static void print_program(FILE *to)
{
    fputs("usage: millrace [OPTION...] VERB [OPERAND...]\n\n"
          "Runs jobs on a fleet of workers. `millrace help VERB` shows a verb's options and an example.\n",
          to);
    print_examples(to, "millrace up --detach\n"
                       "millrace sweep --name squares -- expr {1} '*' {1} ::: 1 2 3\n"
                       "millrace status squares\n");
#define HEADING(text) fputs("\n" text ":\n", to);
#define VERB(name) print_summary(to, &verb_##name);
#include "cli/verbs.def"
#undef VERB
#undef HEADING
    fputs("\nWith every verb, before or behind it:\n", to);
    print_options(to, common_options);
    fputs("\nExit status:\n", to);
#define EXIT(name, status, sentence) fprintf(to, "  %3d  %s\n", status, sentence);
#include "cli/exits.def"
#undef EXIT
}

static void print_verb(FILE *to, const struct verb *verb)
{
    fprintf(to, "usage: millrace %s%s%s%s\n\n%s.\n", verb->name, verb->options ? " [OPTION...]" : "",
            *verb->operands ? " " : "", verb->operands, verb->summary);
    print_examples(to, verb->examples);
    if (verb->text)
        fprintf(to, "\n%s", verb->text);
    fputs("\n", to);
    if (verb->options)
        print_options(to, verb->options);
}

static void print_subverbs(FILE *to, const struct verb *verb)
{
    for (const struct verb *sub = verb->subverbs; sub->name; sub++)
        fprintf(to, "  %-24s %s\n", sub->name, sub->summary);
    fprintf(to, "\n`millrace help %s %s` says more about one.\n\n", verb->name, subverb_word(verb->subverbs));
}

void help_print(FILE *to, const struct verb *verb)
{
    if (!verb) {
        print_program(to);
        return;
    }
    print_verb(to, verb);
    if (verb->subverbs)
        print_subverbs(to, verb);
    if (!verb->is_launcher)
        print_options(to, common_options);
}

static enum outcome run(struct cli *cli)
{
    const char *const *words = cli->line.operands;
    const struct verb *verb = words[0] ? verb_find(cli->line.verbs, words[0]) : NULL;
    struct fault       why;

    if (words[0] && !verb && !verb_refuse(cli->line.verbs, words[0], &why))
        return give_up(EXIT_USAGE, "%s", why.detail);
    if (verb && words[1] && !(verb = subverb_find(verb, words[1])))
        return give_up(EXIT_USAGE, "'%s %.40s' is no verb; see millrace help %s", words[0], words[1], words[0]);
    help_print(stdout, verb);
    return EXIT_OK;
}

const struct verb verb_help = {
    .name = "help",
    .operands = "[VERB]",
    .summary = "Say what the program, or a verb, does and takes",
    .examples = "millrace help sweep\n"
                "millrace help group new\n",
    .operands_max = 2,
    .completes = OPERAND_VERB,
    .is_offline = true,
    .run = run,
};
