# SPDX-License-Identifier: Apache-2.0
"""The input file's name never changes the meaning of a command line. Real interpreters run each line, which must print
the file's path unchanged."""
import os
import subprocess

import pytest

from harness import BUILD

REFUSED = 100
NAMES = ["first draft.txt", "it's \"x\" $(y) `z` $HOME; a&b|c <d> *?[e] {f,g} #{h} @i !j ~ é\\n\\", "a\\\\'b''"]
PRINTF = "printf '%s\\n'"
SHELL_LINES = [
    "SAY {in} | cat",
    'SAY "{in}"',
    "SAY '{in}'",
    'test -f {in} && test -f "{in}" && test -f \'{in}\' && cat <{in} 2>&1 && SAY {in}',
    "f={in}; SAY \"$f\"",
    "SAY 'it'\\''s \"{in}' | cut -c7-",
    "SAY \"it's \\\" {in}\" | cut -c8-",
    'SAY "$(SAY {in})"',
    'SAY "$(SAY "{in}")"',
    "SAY \"$( (SAY '{in}') )\"",
    'SAY "$(true){in}"',
    'SAY "`SAY {in}`"',
    'f=`SAY "{in}"`; SAY "$f"',
    'SAY "${none:-{in}}"',
    'SAY ${none:-"{in}"}',
    'SAY "$(case a in a) SAY {in};; esac)"',
    "# it's a comment, about {in}\nSAY {in}",
    ": a#'\n'; : $((1 << 2)) $#\nSAY \\\n {in}",
    "for f in {in}; do SAY \"$f\"; done",
    "cat <<END\n{in}\nEND",
    "cat <<-'END' | cat\n\t{in}\n\tEND",
    "cat <<END\n$(SAY {in})\nEND",
    ": <<END\nit's\nEND\nSAY {in}",
    "sh <<'END'\nSAY {in}\nEND",
    'sh -c "SAY {in}"',
    "echo | xargs sh -c 'printf \"%s\\n\" \"{in}\"'",
    "sh -c 'printf \"%s\\n\" \"$1\"' sh {in}",
    'if true; then eval "SAY {in}"; fi',
    'trap "SAY {in}" EXIT',
    "awk 'BEGIN { print \"{in}\" }'",
    "in=a; out=b; test ${in}${out} = ab && SAY {in}",
]
OTHER_LINES = [
    ["printf", "%s\\n", "{in}"],
    ["sh", "-c", 'SAY "${1#--file=}"', "sh", "--file={in}"],
    ["sh", "-c", 'SAY "$0"', "{in}"],
    ["sh", "-c", 'shift 2; SAY "$1"', "grep", "sh", "-c", "{in}"],
    ["/bin/bash", "-euo", "pipefail", "-c", "SAY {in}"],
    ["bash", "--norc", "-ec", "cat <(SAY {in})"],
    ["bash", "-c", "cat <<< {in}"],
    ["bash", "-c", "((1 << 2)); : $'\\''\nSAY $'{in}'"],
    ["env", "A=1", "timeout", "100", "sh", "-c", "SAY {in}"],
    ["fish", "-Nc", "test -f '{in}'; and test -f \"{in}\"; and SAY {in}"],
    ["python3", "-Sc", "print('{in}')"],
    ["python3", "-S", "-c", "# it's\nprint(f\"{1} {in}\"[2:])"],
    ["python3", "-Sc", "print('''it's {in}'''[5:])"],
    ["python3", "-Sc", "import os; os.system('printf \"%s\\\\n\" {in}')"],
    ["python3", "-Sc", "import os; os.system(\"SAY '{in}'\")"],
    ["python3", "-Sc", "import subprocess; subprocess.run(['printf', '%s\\n', '{in}'])"],
    ["sh", "-c", "python3 -Sc \"print('{in}')\" | cat"],
    ["sh", "-c", "python3 -S - <<END\nprint('{in}')\nEND"],
    ["perl", "-Mlocale", "-le", 's/"//; print "{in}"'],
    ["perl", "-e", "1;", "-e", "print `SAY {in}`"],
    ["awk", "-F", ",", "-v", "a=1", 'BEGIN { print "{in}" }'],
    ["awk", "-v", "file={in}", "BEGIN { print file }"],
    ["node", "--print", "`{in}`"],
]


def run(folder, name, line):
    path = folder / name
    path.touch()
    words = [word.replace("SAY", PRINTF) for word in line]
    return path, subprocess.run([os.path.join(BUILD, "quote-probe"), path, *words], cwd=folder, capture_output=True,
                                text=True, stdin=subprocess.DEVNULL, check=False,
                                env={"PATH": "/usr/bin:/bin", "HOME": str(folder), "LANG": "C.UTF-8"})


def check(folder, line):
    for name in NAMES:
        path, ended = run(folder, name, line)
        assert (ended.stdout, ended.stderr) == (f"{path}\n", ""), line


@pytest.mark.not_core
@pytest.mark.parametrize("line", SHELL_LINES)
def test_a_shell_sees_one_path(tmp_path, line):
    for shell in "dash", "bash", "zsh":
        check(tmp_path, [shell, "-c", line])


@pytest.mark.not_core
@pytest.mark.parametrize("line", OTHER_LINES, ids=" ".join)
def test_other_programs_see_one_path(tmp_path, line):
    check(tmp_path, line)


def test_a_raw_string_accepts_only_names_that_it_can_represent(tmp_path):
    line = ["python3", "-Sc", "print(r'{in}')"]
    path, ended = run(tmp_path, 'a \\ "b"', line)
    assert ended.stdout == f"{path}\n"
    _, ended = run(tmp_path, "it's", line)
    assert ended.returncode == REFUSED
    assert "pass {in} as an argument of its own" in ended.stderr


@pytest.mark.parametrize("line", [
    ["flock", "lock", "-c", "SAY {in}"], ["nice", "sh", "-c", "{in} x"], ["sh", "-c", "echo SAY {in} | sh"]])
def test_a_name_that_a_program_would_run_is_refused(tmp_path, line):
    assert run(tmp_path, "plain.txt", line)[1].returncode != REFUSED
    _, ended = run(tmp_path, "a;b", line)
    assert ended.returncode == REFUSED
    assert "may run a part of the name 'a;b' as code" in ended.stderr


def test_a_name_in_text_is_judged_without_the_programs_of_this_machine(tmp_path):
    assert run(tmp_path, "R&D (old).dat", ["true", "Fit of {in}"])[1].returncode == 0
    for name, *line in ("R&D", "true", "absent {in}"), ("a&b", "true", "Fit of {in}"), ("R&D", "sed", "s|x|{in}|"):
        assert run(tmp_path, name, line)[1].returncode == REFUSED


def test_a_line_with_too_many_uses_of_a_name_is_refused(tmp_path):
    _, ended = run(tmp_path, "a b", ["sh", "-c", "f={in};" * 250 + ":" + " $f" * 700])
    assert ended.returncode == REFUSED and "too long to check" in ended.stderr


def test_a_too_deeply_nested_line_is_rejected(tmp_path):
    for line in "$(" * 1000 + "{in}", "eval " * 100 + "{in}":
        assert run(tmp_path, "a b", ["sh", "-c", line])[1].returncode == REFUSED
