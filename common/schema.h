/* SPDX-License-Identifier: Apache-2.0 */
/* schema.h - what a JSON document contains, as rows. The API description (api/openapi/openapi.c) is made of them.
 *
 * A type is a word: text, id, time, integer, number, flag, file or any, or the name of a schema. To it may be added:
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
    const char *help; /* one sentence; "" where the name says it */
};

struct schema {
    const char                *name; /* unique among all schemas, with a capital letter */
    const char                *help;
    const struct schema_field *fields; /* ends with name NULL */
};

#endif
