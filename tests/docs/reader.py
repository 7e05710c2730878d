# SPDX-License-Identifier: Apache-2.0
"""The machine of a reader: a network, processes and a checkout of its own, in namespaces.

What runs there sees the repository at its own path, and may write into it: an overlay takes that, in memory.
Each page has such a checkout for itself. All share the fleet at http://127.0.0.1:8080 and its data.
Nothing outlives the first process of the world, which dies with this interpreter.

A page that should have said "not run" does no harm: no network leads out, files elsewhere cannot be written, and there
is no socket of systemd or Docker.
"""

import os
import subprocess
import tempfile

from cli import environment
from fleet.process import Process, Program, children_of
from harness import BUILD, REPOSITORY, eventually

SPACES = ["--net", "--uts", "--pid", "--mount"]
PYTHON = "/usr/bin/python3"  # Debian's own: another one on PATH lacks Debian's modules
REFUSED = 22  # by a server: the exit status of curl --fail-with-body

WORLD = f"""
set -e
ip link set lo up
mount -t tmpfs tmpfs /run
mount --bind {tempfile.gettempdir()} {tempfile.gettempdir()}
mount -o remount,bind,ro /
mount -t tmpfs tmpfs {{memory}}
mkdir {{memory}}/fleet
"""
CHECKOUT = """
set -e
cd {memory}
mkdir -p {name}/new/.millrace {name}/work {name}/home {name}/tmp
mount -t overlay overlay -o lowerdir={repository},upperdir={name}/new,workdir={name}/work {repository}
mount --bind fleet {repository}/.millrace
echo silent > {name}/home/.curlrc
cd {repository}
"""
WITH_FLEET = f"curl -o /dev/null http://127.0.0.1:8080/readyz || {PYTHON} tools/fleet up --detach"
WITHOUT_FLEET = f"{PYTHON} tools/fleet down"

# A command that fails ends the page, unless it may: $_may is the one exit status that is no surprise. To curl, an error
# as the answer is a failure.
PAGE = """
set +e
curl() {
    if [[ " $* " =~ \\ (-[a-zA-Z]*f|--fail) ]]; then command curl "$@"; else command curl --fail-with-body "$@"; fi
}
trap '[ $? = "$_may" ] || exit' ERR
trap 'echo $? > "$_output.status"' EXIT
"""
COMMAND = """
_may={may} _output={output}; exec > {output} 2> {output}.errors
{text}
echo $? > {output}.status
"""


def why_not_here(memory):
    """What forbids such a world, in the words of the tools; empty if nothing does."""
    script = (WORLD + CHECKOUT).format(memory=memory, name="trial", repository=REPOSITORY)
    try:
        tried = subprocess.run(["unshare", *SPACES, "--fork", "--mount-proc", "sh", "-c", script],
                               capture_output=True, text=True, check=False)
    except FileNotFoundError as missing:
        return str(missing)
    return tried.stderr.strip() or f"status {tried.returncode}" if tried.returncode else ""


class World:
    def __init__(self, memory, outputs):
        """memory, outputs: empty folders. What is written in the world goes to the memory that is mounted on the first;
        what commands print goes to files in the second."""
        self._memory, self._outputs = memory, outputs
        hold = ["env", "--ignore-signal=CHLD", "sleep", "infinity"]  # so the kernel reaps its orphans
        self._holder = Process(Program("world", ["unshare", *SPACES, "--fork", "--mount-proc", "--kill-child", *hold],
                                       dict(os.environ), os.path.join(outputs, "world.log")))
        first = eventually(lambda: self._first_process(), what="the first process of the world")
        self._within = ["nsenter", f"--target={first}", *SPACES, "--"]
        subprocess.run([*self._within, "sh", "-c", WORLD.format(memory=memory)], check=True)

    def _first_process(self):
        """Its pid, as seen from here, once all its namespaces are there."""
        assert self._holder.is_alive(), self._holder.status()
        for pid in children_of(self._holder.pid):
            with open(f"/proc/{pid}/comm", encoding="ascii") as file:
                return pid if file.read() == "sleep\n" else None

    def close(self):
        self._holder.kill()

    def run(self, name, commands, with_fleet):
        """Runs the commands of a page in one shell, up to the first that fails. with_fleet: one runs, else none.
        Returns (command, exit status, output, errors) of each that was begun."""
        names = {"memory": self._memory, "name": name, "repository": REPOSITORY}
        outputs = [os.path.join(self._outputs, f"{name}-{number}") for number in range(len(commands))]
        script = "".join([CHECKOUT.format(**names), WITH_FLEET if with_fleet else WITHOUT_FLEET, PAGE,
                          *map(self._lines, commands, outputs)])
        file = os.path.join(self._outputs, name)
        with open(file, "w", encoding="utf-8") as page:
            page.write(script)
        home = os.path.join(self._memory, name)
        env = environment(HOME=f"{home}/home", TMPDIR=f"{home}/tmp", PATH=f"{BUILD}:/usr/bin:{os.environ['PATH']}",
                          XDG_CONFIG_HOME=f"{self._memory}/config")  # one for all pages, as the fleet with its key
        shell = subprocess.run([*self._within, "unshare", "--mount", "bash", file], env=env, stdin=subprocess.DEVNULL,
                               capture_output=True, text=True, check=False)
        assert os.path.exists(outputs[0]), f"no command was begun: {shell.stdout}{shell.stderr}"
        return [(command, int(_text(output + ".status")), _text(output), _text(output + ".errors"))
                for command, output in zip(commands, outputs) if os.path.exists(output)]

    @staticmethod
    def _lines(command, output):
        text = command.text
        if command.language == "python":
            with open(output + ".py", "w", encoding="utf-8") as program:
                program.write(text)
            text = f"${{VIRTUAL_ENV:-/usr}}/bin/python3 {output}.py"  # Debian's own, unless the page made one
        return COMMAND.format(may=command.status or (REFUSED if command.prints else 0), output=output, text=text)


def _text(path):
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()
