/* SPDX-License-Identifier: Apache-2.0 */
/* data_times.c - warns if a program compares file times, and large data is sent without their order. */
#include "cli/program/preflight/checks.h"

static const char *const comparisons[] = {" -nt ", " -ot ", "-newer", "getmtime", "st_mtime", "file.mtime", "$mtime"};

static bool compares_times(const struct preflight *p)
{
    for (size_t i = 0; i < sizeof comparisons / sizeof *comparisons; i++)
        if (preflight_has_text(p, comparisons[i]))
            return true;
    return false;
}

void check_data_times(const struct preflight *p)
{
    const struct file_list *list = &p->program->files;
    const char             *names[2];
    size_t                  count = 0;

    for (size_t i = 0; i < list->count && count < 2; i++)
        if (list->files[i].part > PART_PROGRAM && !list->files[i].mtime)
            names[count++] = list->files[i].name;
    if (count == 2 && p->program->collects && compares_times(p))
        complain("the program compares file times, but large data such as %s and %s is sent without their order; "
                 "%ssend a file named Makefile, which may be empty",
                 names[0], names[1], p->or_in_place);
}
