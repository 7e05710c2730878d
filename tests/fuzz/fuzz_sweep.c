/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_sweep.c - the first line is a shell line with placeholders, the rest a table. Every row that the reader has
 * accepted must be read again, and a command line that is made from it must carry its values as valid JSON. */
#include <jansson.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/sweep/command_line.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_values(const struct grid *grid, const struct command_line *line)
{
    json_t *values = json_loadb(line->values.data, line->values.len, JSON_REJECT_DUPLICATES, NULL);
    void   *member = json_object_iter(values);

    for (size_t i = 0; i < grid->column_count; i++, member = json_object_iter_next(values, member))
        if (!member || strcmp(json_string_value(json_object_iter_value(member)), grid->columns[i].value) != 0)
            abort();
    json_decref(values);
}

static void fill_all(const char *code, struct grid *grid)
{
    const char *const words[] = {"sh", "-c", code};
    struct template template;
    struct fault why;
    bool         is_parsed = !template_parse(&template, words, 3, grid, true, &why);

    for (int64_t number = 1; is_parsed && number <= grid->runs; number++) {
        struct command_line line;

        if ((number == 1 ? grid_start : grid_next)(grid, &why))
            abort();
        if (!command_line_fill(&template, number, &line, &why))
            check_values(grid, &line);
        command_line_free(&line);
    }
    template_free(&template);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size ? memchr(data, '\n', size) : NULL;
    size_t         start = end ? (size_t)(end - data) + 1 : 0;
    char          *code = xmemdup(end ? (const char *)data : "", start ? start - 1 : 0);
    int            fd = memfd_create("table", 0);
    struct grid    grid = {0};
    struct fault   why;

    if (size > start && pwrite(fd, data + start, size - start, 0) < 0)
        abort();
    if (!grid_add_file(&grid, SOURCE_TABLE, CSV_TABLE, fd, "table", &why))
        fill_all(code, &grid);
    grid_free(&grid);
    close(fd);
    free(code);
    return 0;
}
