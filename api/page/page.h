/* SPDX-License-Identifier: Apache-2.0 */
/* page.h - the files of the page (api/page), as pack_page.c put them into this program. */
#ifndef MILLRACE_PAGE_H
#define MILLRACE_PAGE_H

#include <stddef.h>

struct page_file {
    const char          *name;   /* without a folder; NULL ends the table */
    const char          *tag;    /* another one for other bytes */
    const unsigned char *packed; /* gzip */
    size_t               packed_len, len;
};

extern const struct page_file page_files[];

extern const struct handler page_handler, page_file_handler;

#endif
