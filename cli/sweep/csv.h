/* SPDX-License-Identifier: Apache-2.0 */
/* csv.h - reads the rows of a CSV or TSV file as spreadsheets and editors save it, or plain lines.
 *
 * UTF-8 or UTF-16, any line ends, quotes as in RFC 4180. The first row, or a line `sep=;` before it, decides whether
 * tabs, commas, semicolons or bars separate the cells. Blanks around a cell are dropped unless they are quoted. Empty
 * rows are skipped. Errors are ERR_IO or ERR_BODY, and name the file and the line. */
#ifndef MILLRACE_CLI_CSV_H
#define MILLRACE_CLI_CSV_H

#include <stdbool.h>
#include <stdio.h>

#include "common/buf.h"

enum csv_form {
    CSV_TABLE,
    CSV_LINES, /* a row is a line, in which quotes and separators are text */
    CSV_NULL,  /* a row is exactly the UTF-8 up to a NUL, and may be empty */
};

struct csv {
    FILE         *file; /* a temporary copy, in UTF-8 */
    const char   *name; /* borrowed */
    enum csv_form form;
    int           separator; /* EOF: each line is one cell */
    int64_t       lines;     /* that were read */
    int64_t       line;      /* on which the current row starts */
    int64_t       gap;       /* the first empty line that was skipped before a row, or 0 */
    struct buf    cells;     /* of the current row, each with a NUL */
    size_t        count;     /* of those; 0: the file has ended */
};

/* Reads fd to its end. Call csv_close also after an error. */
enum err csv_open(struct csv *c, int fd, const char *name, enum csv_form form, struct fault *why) MUST_CHECK;
void     csv_close(struct csv *c);

void     csv_rewind(struct csv *c);
enum err csv_next(struct csv *c, struct fault *why) MUST_CHECK;

#endif
