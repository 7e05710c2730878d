/* SPDX-License-Identifier: Apache-2.0 */
/* numbers.h - recognizes numbers that spreadsheets write in a way that programs misread. */
#ifndef MILLRACE_CLI_NUMBERS_H
#define MILLRACE_CLI_NUMBERS_H

enum number_form {
    NUMBER_OTHER,          /* text, or a number without a mark */
    NUMBER_DECIMAL_POINT,  /* 0.125, 1.5 */
    NUMBER_DECIMAL_COMMA,  /* 0,5, and 1,250 too */
    NUMBER_GROUPED,        /* 1,250.75, 1.250,75, 1,250,000 */
    NUMBER_GROUPED_POINTS, /* 1.250, 1.250.000: whole numbers, if the comma is the decimal mark */
};

enum number_form numbers_form_of(const char *cell);

/* Replaces the comma of a NUMBER_DECIMAL_COMMA by a point. Leaves any other cell. */
void numbers_make_point(char *cell);

#endif
