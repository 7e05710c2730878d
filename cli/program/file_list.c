/* SPDX-License-Identifier: Apache-2.0 */
/* file_list.c - searches and measures a list of files. */
#include "cli/program/file_list.h"

#include <stdlib.h>
#include <string.h>

#include "common/str.h"
#include "common/sys/tar.h"

#define TAR_NAME_BYTES 100 /* a longer name needs an entry of its own */
#define LARGEST_SHOWN 3

struct file_stamp file_stamp_of(const struct stat *s)
{
    return (struct file_stamp){s->st_dev, s->st_ino, (uint64_t)s->st_size, s->st_mtim, s->st_ctim};
}

bool sent_file_is_folder(const struct sent_file *file) { return file->name[strlen(file->name) - 1] == '/'; }

static uint64_t entry_bytes(uint64_t size) { return TAR_BLOCK + (size + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK; }

uint64_t sent_file_tar_bytes(const struct sent_file *file)
{
    size_t len = strlen(file->name);

    return entry_bytes(file->stamp.size) + (len > TAR_NAME_BYTES ? entry_bytes(len + 1) : 0);
}

void sent_file_fini(struct sent_file *file)
{
    free(file->name);
    free(file->path);
    free(file->contents);
}

void file_list_add(struct file_list *list, struct sent_file file)
{
    if (!(list->count & (list->count - 1))) /* full at each power of two */
        list->files = xrealloc(list->files, (2 * list->count + 1) * sizeof *list->files);
    list->files[list->count++] = file;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct sent_file *)a)->name, ((const struct sent_file *)b)->name);
}

void file_list_sort(struct file_list *list)
{
    if (list->count)
        qsort(list->files, list->count, sizeof *list->files, by_name);
}

const struct sent_file *file_list_find(const struct file_list *list, const char *name)
{
    const struct sent_file key = {.name = (char *)name};

    return list->count ? bsearch(&key, list->files, list->count, sizeof key, by_name) : NULL;
}

static int by_start(const void *start, const void *file)
{
    return strncmp(start, ((const struct sent_file *)file)->name, strlen(start));
}

bool file_list_has(const struct file_list *list, const char *path)
{
    char  *name = xcalloc(strlen(path) + 2, 1);
    size_t end = 0; /* of the folder so far, after its slash */
    bool   is_found = list->count && *path && *path != '/';

    for (size_t len; is_found && (len = strcspn(path, "/")); path += len + strspn(path + len, "/")) {
        if (span_is(path, len, "..")) {
            const char *slash = end ? memrchr(name, '/', end - 1) : NULL;

            is_found = end > 0;
            end = slash ? (size_t)(slash - name) + 1 : 0;
        } else if (!span_is(path, len, ".")) {
            memcpy(name + end, path, len);
            end += len;
            name[end] = '\0';
            if (!path[len] && file_list_find(list, name))
                break;
            memcpy(name + end++, "/", 2);
            is_found = bsearch(name, list->files, list->count, sizeof *list->files, by_start) != NULL;
        }
    }
    free(name);
    return is_found;
}

uint64_t file_list_tar_bytes(const struct file_list *list, int part)
{
    uint64_t bytes = TAR_END_BYTES;

    for (size_t i = 0; i < list->count; i++)
        bytes += list->files[i].part == part ? sent_file_tar_bytes(&list->files[i]) : 0;
    return bytes;
}

static void put_size(struct buf *out, uint64_t bytes)
{
    int power = 1 + (bytes >> 20 != 0) + (bytes >> 30 != 0);

    buf_printf(out, "%.1f %ciB", (double)bytes / (1 << (10 * power)), "KMG"[power - 1]);
}

char *file_list_describe(const struct file_list *list)
{
    const struct sent_file *largest[LARGEST_SHOWN + 1] = {0};
    struct buf              text = {0};
    uint64_t                bytes = 0;
    size_t                  count = 0;

    for (size_t i = 0; i < list->count; i++) {
        const struct sent_file *file = &list->files[i];
        int                     at = LARGEST_SHOWN;

        if (file->part == PART_OBJECT || sent_file_is_folder(file))
            continue;
        for (; at && (!largest[at - 1] || largest[at - 1]->stamp.size < file->stamp.size); at--)
            largest[at] = largest[at - 1];
        largest[at] = file;
        bytes += file->stamp.size;
        count++;
    }
    put_size(&text, bytes);
    buf_printf(&text, " in %zu file%s; the largest:", count, count == 1 ? "" : "s");
    for (int i = 0; i < LARGEST_SHOWN && largest[i]; i++) {
        buf_printf(&text, "%s %.150s (", i ? "," : "", largest[i]->name);
        put_size(&text, largest[i]->stamp.size);
        buf_text(&text, ")");
    }
    return buf_detach(&text);
}

void file_list_free(struct file_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        sent_file_fini(&list->files[i]);
    free(list->files);
    *list = (struct file_list){0};
}
