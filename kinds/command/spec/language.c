/* SPDX-License-Identifier: Apache-2.0 */
/* language.c - the table of languages, and the call and answer of their probes. */
#include "kinds/command/spec/language.h"

#include <stdlib.h>
#include <string.h>

#include "common/str.h"

static const char python_probe[] =
    "import importlib, json, os, site, sys, sysconfig\n"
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
    "files = [getattr(sys.modules.get(name), '__file__', None) for name in sys.argv[1:]]\n"
    "installed = [sys.executable] + getattr(site, 'getsitepackages', list)() + [str(f) for f in files if f]\n"
    "print('\\n' + json.dumps({'error': error, 'versions': found, 'platform': platform, 'executable': sys.executable,\n"
    "                         'installed': installed}))\n";

/* ccache:disable, since it would not notice a change of the embedded file */
static const char warm_python[] = {
#embed "../run/guard/warm.py" suffix(, 0)
};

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

static char **probe_variables(const struct command *environment)
{
    size_t count = strings_count(environment->environment);
    char **all = xcalloc(count + 3, sizeof *all), **next = all + 2;

    all[0] = "PATH=/usr/local/bin:/usr/bin:/bin";
    all[1] = "OPENBLAS_NUM_THREADS=1";
    for (size_t i = 0; i < count; i++) {
        if (starts_with(environment->environment[i], "PATH="))
            all[0] = environment->environment[i];
        else
            *next++ = environment->environment[i];
    }
    return all;
}

char **language_arguments(const struct command *environment, const char *text, char *const *modules)
{
    size_t count = strings_count(modules);
    char **argv = xcalloc(count + 4, sizeof *argv);

    argv[0] = environment->argv[0];
    argv[1] = (char *)language_of(argv[0])->option;
    argv[2] = (char *)text;
    for (size_t i = 0; i < count; i++)
        argv[3 + i] = modules[i];
    return argv;
}

struct probe_call language_probe_call(const struct command *environment, char *const *modules)
{
    char **argv = language_arguments(environment, language_of(environment->argv[0])->probe, modules);

    /* Python imports from its working directory, and the worker's may hold files that jobs have sent back. The option
     * -I would also ignore the operator's PYTHONPATH, and -P needs Python 3.11. */
    return (struct probe_call){argv, probe_variables(environment), "/"};
}

void language_probe_fini(struct probe_call *call)
{
    free(call->argv);
    free(call->envp);
}

json_t *language_probe_read(const struct buf *output, struct installed *installed)
{
    const char *start = "\n{\"error\""; /* modules and wrapper scripts may print something before it */
    const char *at = output->len ? memmem(output->data, output->len, start, strlen(start)) : NULL;
    json_t *doc = at ? json_loadb(at, output->len - (size_t)(at - output->data), JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    const json_t *paths = json_object_get(doc, "installed");

    for (size_t i = 0; installed && i < json_array_size(paths); i++)
        if (json_is_string(json_array_get(paths, i)))
            installed_add(installed, json_string_value(json_array_get(paths, i)));
    return doc;
}
