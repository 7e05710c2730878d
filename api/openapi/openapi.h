/* SPDX-License-Identifier: Apache-2.0 */
/* openapi.h - the description of the HTTP interface (OpenAPI 3.1), made of tables:
 *
 *   openapi.c         paths: of the routes, and of the parameters and forms of each kind
 *   openapi_type.c    types and schemas, as JSON Schema
 *   schemas.c         what the answers contain
 */
#ifndef MILLRACE_OPENAPI_H
#define MILLRACE_OPENAPI_H

#include <jansson.h>

#include "common/schema.h"

extern const struct schema gateway_schemas[]; /* ends with name NULL */

/* The JSON Schema of a type. Owned by the caller, here and below. */
json_t *openapi_type(const char *type);

/* {"$ref":"#/components/PART/NAME"} */
json_t *openapi_ref(const char *part, const char *name);

/* All of components/schemas: of the gateway and of each kind. */
json_t *openapi_schemas(void);

extern const struct handler openapi_handler;

#endif
