# SPDX-License-Identifier: Apache-2.0
"""Old kernel headers change no seccomp rule: a call has its number, or the build fails."""

import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
FILTERS = ["worker/executor/jail.c", "kinds/command/run/sandbox/walls.c", "kinds/command/run/sandbox/syscall_proxy.c"]
FIRST_AFTER_4_18 = 424


def compile_with_old_headers(text):
    macros = subprocess.check_output(["cc", "-E", "-dM", "-"], input="#include <sys/syscall.h>", text=True)
    removed = "".join(f"#undef {name}\n" for name, number in re.findall(r"(__NR_\w+) (\d+)", macros)
                      if int(number) >= FIRST_AFTER_4_18)
    return subprocess.run(["cc", "-fsyntax-only", "-D_GNU_SOURCE", f"-I{ROOT}", "-xc", "-"], text=True, check=False,
                          input=f"#include <sys/syscall.h>\n{removed}{text}\n", capture_output=True)


@pytest.mark.parametrize("file", FILTERS)
def test_a_rule_without_a_number_fails_the_build(file):
    source = f'#include "{file}"\n'
    done = compile_with_old_headers(source + '_Static_assert(SCMP_SYS(clone3) == 435, "");')
    assert done.returncode == 0, done.stderr
    done = compile_with_old_headers(source + "int added[] = {SCMP_SYS(fspick)};")
    assert done.returncode != 0 and "fspick" in done.stderr
