/* SPDX-License-Identifier: Apache-2.0 */
/* schema.h - describes the fields of a JSON document. The OpenAPI description is generated from these tables.
 *
 * A type is text, id, time, integer, number, flag, file, any, or the name of a schema. Types can be combined:
 *
 *   TYPE[]   a list
 *   TYPE{}   an object with any names
 *   TYPE?    or null
 *   A|B      either; (A|B)[] is a list of both
 */
#ifndef MILLRACE_SCHEMA_H
#define MILLRACE_SCHEMA_H

struct schema_field {
    const char *name; /* ends with "?" if the field may be absent */
    const char *type;
    const char *help; /* one sentence; "" if the name is enough */
};

struct schema {
    const char                *name; /* unique among all schemas, with a capital letter */
    const char                *help;
    const struct schema_field *fields; /* ends with name NULL */
};

#endif
