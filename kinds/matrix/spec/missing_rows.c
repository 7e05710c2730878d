/* SPDX-License-Identifier: Apache-2.0 */
/* missing_rows.c - spreadsheets pad a table with the same lines that pandas writes for missing values, so these lines
 * are skipped, but not in silence. */
#include "kinds/matrix/spec/missing_rows.h"

typedef unsigned long long ull;

bool empty_line_is_row(const struct empty_line *l, uint64_t cols)
{
    return l->has_quotes || l->fields > 1 || (l->blanks && l->blanks + 1 == cols);
}

void missing_rows_add(struct missing_rows *m, uint64_t line)
{
    if (!m->count++)
        m->first = line;
}

void missing_rows_warn(const struct missing_rows *m, char operand, struct buf *out)
{
    if (m->count == 1)
        buf_printf(out,
                   "part %c: row %llu has no numbers and was skipped, so the matrix lacks that row; fill in its "
                   "missing values, or delete it. ",
                   operand, (ull)m->first);
    else if (m->count)
        buf_printf(out,
                   "part %c: row %llu and %llu more have no numbers and were skipped, so the matrix lacks these rows; "
                   "fill in their missing values, or delete them. ",
                   operand, (ull)m->first, (ull)(m->count - 1));
}
