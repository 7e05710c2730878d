/* SPDX-License-Identifier: Apache-2.0 */
/* language.c - the table of languages. */
#include "kinds/command/spec/language.h"

#include <stddef.h>
#include <string.h>

static const char python_probe[] =
    "import importlib, json, os, sys, sysconfig\n"
    "found = {'python': '%d.%d.%d' % sys.version_info[:3]}\n"
    "error = ''\n"
    "for name in sys.argv[1:]:\n"
    "    try:\n"
    "        found[name] = str(getattr(importlib.import_module(name), '__version__', ''))\n"
    "    except Exception as e:\n"
    "        error = error or ' '.join(('%s: %s' % (type(e).__name__, e)).split())\n"
    "try:\n"
    "    glibc = os.confstr('CS_GNU_LIBC_VERSION').split()[1]\n"
    "except (AttributeError, OSError, ValueError):\n"
    "    glibc = ''\n"
    "platform = {'abi': sysconfig.get_config_var('SOABI') or '', 'machine': os.uname()[4], 'glibc': glibc}\n"
    "print('\\n' + json.dumps({'error': error, 'versions': found, 'platform': platform, 'executable': "
    "sys.executable}))\n";

extern const char warm_python[]; /* run/guard/warm.py, embedded by the build */

static const struct language languages[] = {{"python", "-c", python_probe, warm_python, "cm"}};

const struct language *language_of(const char *interpreter)
{
    const char *slash = strrchr(interpreter, '/'), *file = slash ? slash + 1 : interpreter;

    for (size_t i = 0; i < sizeof languages / sizeof *languages; i++) {
        size_t len = strlen(languages[i].name);

        if (strncmp(file, languages[i].name, len) == 0 && !file[len + strspn(file + len, "0123456789.")])
            return &languages[i];
    }
    return NULL;
}
