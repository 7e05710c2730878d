# SPDX-License-Identifier: Apache-2.0
"""A sandbox that imitates a reader's machine, with its own network, PID and mount namespaces.

Commands see the repository at its usual path and may write to it; the writes go to an overlay in memory. Each page gets
its own overlay. All pages share the fleet at http://127.0.0.1:8080 and its data. Nothing outlives the sandbox's first
process, which dies with this interpreter.

A block that should have been marked "not run" does no harm: there is no outside network, other files are read-only, and
the sockets of systemd and Docker are hidden.
"""

import os
import subprocess
import tempfile

from cli import environment
from fleet.process import Process, Program, children_of
from harness import BUILD, REPOSITORY, eventually

NAMESPACES = ["--net", "--uts", "--pid", "--mount"]
PYTHON = "/usr/bin/python3"  # Debian's; another Python on PATH lacks Debian's modules
REFUSED = 22  # the exit status of curl --fail-with-body after an HTTP error

SETUP = f"""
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
WITH_FLEET = f"curl -o /dev/null http://127.0.0.1:8080/readyz || {PYTHON} launcher/fleet up --detach"
WITHOUT_FLEET = f"{PYTHON} launcher/fleet down"

# A failing command ends the page, unless its exit status is the expected one, $_may. curl fails on HTTP errors.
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


def why_unavailable(memory):
    """The tools' error message if the sandbox cannot be created here, otherwise an empty string."""
    script = (SETUP + CHECKOUT).format(memory=memory, name="trial", repository=REPOSITORY)
    try:
        tried = subprocess.run(["unshare", *NAMESPACES, "--fork", "--mount-proc", "sh", "-c", script],
                               capture_output=True, text=True, check=False)
    except FileNotFoundError as missing:
        return str(missing)
    return tried.stderr.strip() or f"status {tried.returncode}" if tried.returncode else ""


class Sandbox:
    def __init__(self, memory, outputs):
        """Both arguments are empty folders. A tmpfs mounted on `memory` takes the sandbox's writes; the commands'
        output goes to files in `outputs`."""
        self._memory, self._outputs = memory, outputs
        hold = ["env", "--ignore-signal=CHLD", "sleep", "infinity"]  # so the kernel reaps its orphans
        argv = ["unshare", *NAMESPACES, "--fork", "--mount-proc", "--kill-child", *hold]
        self._holder = Process(Program("sandbox", argv, dict(os.environ), os.path.join(outputs, "sandbox.log")))
        first = eventually(lambda: self._first_process(), what="the first process of the sandbox")
        self._enter = ["nsenter", f"--target={first}", *NAMESPACES, "--"]
        subprocess.run([*self._enter, "sh", "-c", SETUP.format(memory=memory)], check=True)

    def _first_process(self):
        """The first process's pid outside the sandbox, or None until all namespaces exist."""
        assert self._holder.is_alive(), self._holder.status()
        for pid in children_of(self._holder.pid):
            with open(f"/proc/{pid}/comm", encoding="ascii") as file:
                return pid if file.read() == "sleep\n" else None

    def close(self):
        self._holder.kill()

    def run(self, name, commands, with_fleet):
        """Runs a page's commands in one shell until one fails, with a fleet running or not as `with_fleet` says.
        Returns (command, exit status, stdout, stderr) for each command that was started."""
        names = {"memory": self._memory, "name": name, "repository": REPOSITORY}
        outputs = [os.path.join(self._outputs, f"{name}-{number}") for number in range(len(commands))]
        script = "".join([CHECKOUT.format(**names), WITH_FLEET if with_fleet else WITHOUT_FLEET, PAGE,
                          *map(self._lines, commands, outputs)])
        file = os.path.join(self._outputs, name)
        with open(file, "w", encoding="utf-8") as page:
            page.write(script)
        home = os.path.join(self._memory, name)
        env = environment(HOME=f"{home}/home", TMPDIR=f"{home}/tmp", PATH=f"{BUILD}:/usr/bin:{os.environ['PATH']}",
                          XDG_CONFIG_HOME=f"{self._memory}/config")  # shared by all pages, like the fleet and its key
        shell = subprocess.run([*self._enter, "unshare", "--mount", "bash", file], env=env, stdin=subprocess.DEVNULL,
                               capture_output=True, text=True, check=False)
        assert os.path.exists(outputs[0]), f"no command was started: {shell.stdout}{shell.stderr}"
        return [(command, int(_text(output + ".status")), _text(output), _text(output + ".errors"))
                for command, output in zip(commands, outputs) if os.path.exists(output)]

    @staticmethod
    def _lines(command, output):
        text = command.text
        if command.language == "python":
            with open(output + ".py", "w", encoding="utf-8") as program:
                program.write(text)
            text = f"${{VIRTUAL_ENV:-/usr}}/bin/python3 {output}.py"  # Debian's, unless the page created a venv
        return COMMAND.format(may=command.status or (REFUSED if command.prints else 0), output=output, text=text)


def _text(path):
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()
