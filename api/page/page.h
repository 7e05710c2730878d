/* SPDX-License-Identifier: Apache-2.0 */
/* page.h - the web page's handlers, and its files as embed.cmake embeds them. */
#ifndef MILLRACE_PAGE_H
#define MILLRACE_PAGE_H

#include <stddef.h>

struct page_file {
    const char          *name;   /* without a folder; NULL ends the table */
    const char          *tag;    /* for the ETag: changes with the content */
    const unsigned char *packed; /* gzip */
    size_t               packed_len, len;
};

extern const struct page_file page_files[];
extern const struct handler   page_handler, page_file_handler;

#endif
