/* SPDX-License-Identifier: Apache-2.0 */
/* lacks.h - collects what jobs would lack, and refuses them with a command line that mends it. */
#ifndef MILLRACE_CLI_LACKS_H
#define MILLRACE_CLI_LACKS_H

#include "cli/cli.h"
#include "common/buf.h"

#define GO_WITHOUT "go-without"
#define GO_WITHOUT_ROW                                                                                                 \
    {                                                                                                                  \
        GO_WITHOUT, 0, OPTION_FLAG, NULL, "start the jobs although they lack a file, variable or tool", 0, 0, NULL     \
    }

/* What mends a lack: the additions to the command line that were noted for it, --in-place, both or neither. */
enum { MENDED_BY_USER = 0, MENDED_BY_OPTIONS = 1, MENDED_IN_PLACE = 2, MENDED_BY_EITHER = 3 };

/* Zeroed, it is empty. */
struct lacks {
    struct buf causes;  /* each ends with a NUL */
    struct buf options; /* to add, as shell text with a leading blank */
    struct buf prefix;  /* likewise, before the command */
    int        failing; /* the MENDED_* flags that fail to mend some cause */
};

/* The text names the cause and its remedy. */
void lacks_add(struct lacks *l, int mended, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Adds " --NAME VALUE" to the mending command line, unless it is there. */
void lacks_add_option(struct lacks *l, const char *name, const char *value);

/* EXIT_USAGE after printing the causes, unless there are none or the line has --go-without. A dry run prints them and
 * succeeds. */
enum outcome lacks_refuse(const struct lacks *l, const struct line *line, bool is_dry);

void lacks_fini(struct lacks *l);

#endif
