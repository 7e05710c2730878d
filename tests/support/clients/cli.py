# SPDX-License-Identifier: Apache-2.0
"""The client `millrace`, called as people and scripts call it."""
import json
import os
import pty
import select
import subprocess
import termios
import time

from harness import BUILD, patience

PROGRAM = os.path.join(BUILD, "millrace")
OK, JOB, USAGE, REFUSED, AWAY, LOCAL, NOWHERE, KUBECTL, INTERRUPTED = 0, 1, 2, 3, 4, 5, 6, 7, 130


def environment(**env):
    """Without the settings of the user. The client would send their locale, and refuse their own Python."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("MILLRACE_", "LC_", "TZ"))}
    return {**kept, "PATH": f"/usr/bin:{os.environ['PATH']}", **{name: str(value) for name, value in env.items()}}


class Client:
    """Calls of one gateway."""

    def __init__(self, url, **env):
        self.env = environment(MILLRACE_URL=url, **env)

    def run(self, *words, status=OK, text=True, **more):
        """The ended process, whose exit status is the expected one, or one of a set. Without text it has bytes."""
        more.setdefault("timeout", 120 * patience())  # as seconds_to_start() grows too
        ended = subprocess.run([PROGRAM, *map(str, words)], env=self.env, capture_output=True, text=text, **more)
        expected = status if isinstance(status, set) else {status}
        assert ended.returncode in expected, (words, ended.returncode, ended.stdout[-2000:], ended.stderr)
        if text and ended.returncode not in (OK, JOB):
            assert all(line.startswith("millrace: ") for line in ended.stderr.splitlines()), ended.stderr
            assert ended.stderr
        return ended

    def out(self, *words, **more):
        """What it printed, without the last line's end."""
        return self.run(*words, **more).stdout.rstrip("\n")

    def json(self, *words, **more):
        """The one line that --json prints."""
        lines = self.run(*words, "--json", **more).stdout.splitlines()
        assert len(lines) == 1, lines
        return json.loads(lines[0])

    def on_terminal(self, *words):
        """Runs the client with a pseudo-terminal as its stdout, and returns the bytes that the terminal receives."""
        master, slave = pty.openpty()
        client = subprocess.Popen([PROGRAM, *words], env=self.env, stdout=slave, stderr=subprocess.DEVNULL)
        os.close(slave)
        got = b""
        while True:
            try:
                got += os.read(master, 4096)
            except OSError:  # the other end is closed
                break
        os.close(master)
        assert client.wait(60) == 0
        return got.replace(b"\r\n", b"\n")

    def start(self, *words, **more):
        return subprocess.Popen([PROGRAM, *map(str, words)], env=self.env, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE, text=True, **more)


def peak_memory(client, *words):
    """Resident bytes of a call that succeeds. Called by a small process: the peak counts what a fork began with."""
    measure = ("import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL);"
               "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)")
    told = subprocess.run(["/usr/bin/python3", "-ISc", measure, PROGRAM, *map(str, words)], env=client.env,
                          stdout=subprocess.PIPE, check=True, timeout=120).stdout
    return int(told) * 1024 if "asan" not in PROGRAM else 0


class Terminal:
    """A pty with the client on it."""

    def __init__(self, client, *words):
        self.master, self.slave = pty.openpty()
        self.before = termios.tcgetattr(self.slave)
        self.process = subprocess.Popen([PROGRAM, *words], env=client.env, stdin=self.slave, stdout=self.slave,
                                        stderr=self.slave, start_new_session=True)
        self.seen = ""

    def expect(self, text, seconds=15):
        end = time.monotonic() + seconds * patience()
        while text not in self.seen:
            assert select.select([self.master], [], [], max(0, end - time.monotonic()))[0], self.seen[-2000:]
            self.seen += os.read(self.master, 65536).decode()

    def ended(self):
        """The exit status; the terminal is as it was."""
        self.expect("\033[?1049l")
        status = self.process.wait(20)
        assert termios.tcgetattr(self.slave) == self.before
        os.close(self.master)
        os.close(self.slave)
        return status
