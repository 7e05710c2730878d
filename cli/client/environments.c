/* SPDX-License-Identifier: Apache-2.0 */
/* environments.c - reads the list of environments. */
#include "cli/client/environments.h"

#include <string.h>

#include "common/str.h"

/* Until a worker has reported the platform, only the interpreter's name shows that it is Python. */
static bool is_python(const json_t *environment)
{
    return *text_of(json_object_get(environment, "platform"), "abi") ||
           starts_with(basename(text_of(environment, "interpreter")), "python");
}

bool environment_has_builder(const json_t *document, const json_t *environment)
{
    return json_is_true(json_object_get(json_object_get(document, "packages"), "has_builder")) &&
           is_python(environment);
}
