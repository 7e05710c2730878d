/* SPDX-License-Identifier: Apache-2.0 */
/* stored.c - reads the headers of operands in blobs and objects. */
#include "kinds/matrix/spec/stored.h"

#include <math.h>

#include "common/job/input_objects.h"
#include "kinds/matrix/spec/npy.h"

enum err stored_read(const struct stored *file, struct operand *out, struct fault *why)
{
    struct npy   n = {0};
    struct fault inner = {0};
    size_t       need = 0;
    enum err     e = npy_read_header(file->start, file->len, &n, &need, &inner);

    if (e)
        return fault_set(why, e, "operand %c, %s %s: %s", file->letter, file->what, file->name, inner.detail);
    if (need > file->len)
        return fault_set(why, ERR_BODY, "operand %c, %s %s: the NumPy header is cut short", file->letter, file->what,
                         file->name);
    if (file->size != n.data_at + npy_data_bytes(&n))
        return fault_set(why, ERR_BODY, "operand %c, %s %s has %llu bytes; %llu x %llu of %s take %llu", file->letter,
                         file->what, file->name, (ull)file->size, (ull)n.rows, (ull)n.cols, dtype_name(n.dtype),
                         (ull)n.data_at + npy_data_bytes(&n));
    out->rows = n.rows;
    out->cols = n.cols;
    out->dtype = n.dtype;
    out->is_fortran = n.is_fortran;
    out->offset = n.data_at;
    return ERR_OK;
}

/* A side may be known already, from the query or from the other operand. */
static enum err bind_side(const struct stored *file, const struct operand *o, int side, uint64_t length,
                          struct args *args, struct fault *why)
{
    const struct param *p = &matrix_spec.params[side];

    if (!isnan(args->real[side]) && (uint64_t)args->integer[side] != length)
        return fault_set(why, ERR_SHAPE, "operand %c, object %s, is %llu x %llu, but %s (%s) is %lld", file->letter,
                         file->name, (ull)o->rows, (ull)o->cols, p->name, p->help, (long long)args->integer[side]);
    args->integer[side] = (int64_t)length;
    args->real[side] = (double)length;
    return ERR_OK;
}

static enum err bind_operand(const struct stored *file, struct args *args, json_t *described, struct fault *why)
{
    struct operand o = {0};
    int            rows = file->letter == 'A' ? MATRIX_M : MATRIX_K, cols = file->letter == 'A' ? MATRIX_K : MATRIX_N;

    if (stored_read(file, &o, why) || bind_side(file, &o, rows, o.rows, args, why) ||
        bind_side(file, &o, cols, o.cols, args, why))
        return why->err;
    json_object_set_new(described, "offset", json_integer((json_int_t)o.offset));
    json_object_set_new(described, "dtype", json_string(dtype_name(o.dtype)));
    json_object_set_new(described, "order", json_string(o.is_fortran ? "F" : "C"));
    return ERR_OK;
}

/* Returns which object the operand is, or -1. */
static int object_of(const json_t *refs, const json_t *described)
{
    const json_t *blob = json_object_get(described, "blob");
    const char   *name =
        json_string_value(json_array_get(json_object_get(refs, "blobs"), (size_t)json_integer_value(blob)));

    return blob && name ? input_object_index(name) : -1;
}

enum err stored_bind(const struct input_objects *objects, const struct buf *starts, struct args *args, json_t *refs,
                     struct fault *why)
{
    enum err e = ERR_OK;

    for (char letter[] = "A"; *letter <= 'B' && !e; ++*letter) {
        json_t *described = json_object_get(refs, letter);
        int     i = object_of(refs, described);

        if (i >= 0 && i < objects->count)
            e = bind_operand(&(struct stored){*letter, "object", objects->addresses[i], starts[i].data, starts[i].len,
                                              (uint64_t)objects->versions[i].size},
                             args, described, why);
    }
    return e;
}
