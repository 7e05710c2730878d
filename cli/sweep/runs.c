/* SPDX-License-Identifier: Apache-2.0 */
/* runs.c - walks through the runs, and prints them for --dry-run. */
#include <stdio.h>
#include <unistd.h>

#include "cli/interrupt.h"
#include "cli/sweep/sweep.h"
#include "common/sys/quote.h"
#include "common/text.h"

enum outcome sweep_refuse_run(const struct sweep *s, int64_t number, const struct fault *why)
{
    if (s->grid.csv.file)
        return give_up(EXIT_LOCAL, "%s, line %lld: %s", s->grid.csv.name, (long long)s->grid.csv.line, why->detail);
    return give_up(EXIT_USAGE, "run %lld: %s", (long long)number, why->detail);
}

enum outcome sweep_each_run(struct sweep *s, run_fn *each)
{
    enum outcome o = EXIT_OK;

    for (int64_t number = 1; number <= s->grid.runs && !o; number++) {
        struct command_line line = {0};
        struct fault        why;
        enum err            e = number == 1 ? grid_start(&s->grid, &why) : grid_next(&s->grid, &why);

        if (e || command_line_fill(&s->template, number, &line, &why))
            o = sweep_refuse_run(s, number, &why);
        else if (interrupt_count())
            o = EXIT_INTERRUPTED;
        else
            o = each(s, number, &line);
        command_line_free(&line);
    }
    return o;
}

void sweep_put_words(struct buf *out, char *const *words)
{
    for (char *const *word = words; *word; word++) {
        buf_text(out, word == words ? "[" : ",");
        buf_json(out, *word);
    }
    buf_text(out, "]");
}

enum outcome sweep_print_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    struct buf text = {0};

    if (s->cli->is_json) {
        buf_printf(&text, "{\"index\":%lld,\"values\":%.*s,\"arg\":", (long long)number, (int)line->values.len,
                   line->values.data);
        sweep_put_words(&text, line->words);
        buf_text(&text, "}");
        text_write_json(stdout, text.data, text.len);
    } else {
        quote_words(&text, (const char *const *)line->words, s->template.count);
        if (isatty(STDOUT_FILENO))
            text_tame_lines(text.data, text.len);
        fwrite(text.data, 1, text.len, stdout);
    }
    putchar('\n');
    buf_free(&text);
    return ferror(stdout) ? EXIT_LOCAL : EXIT_OK;
}
