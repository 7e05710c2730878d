# SPDX-License-Identifier: Apache-2.0
"""Finds a server of the fleet that lives but does not serve, as RabbitMQ may after its disk was full.

A server hangs if, in several rounds in a row, it does not serve although its disk takes writes, and it neither computes
nor waits for the disk. Rounds are counted instead of seconds, since the machine may sleep.
"""

import contextlib
import threading
import time
from collections.abc import Callable
from pathlib import Path

from fleet import disk, process
from fleet.folder import Refused
from fleet.keepers import Keeper
from fleet.servers import RabbitMQ, Redis

ROUND_SECONDS = 3.0  # and as long again for an answer
HUNG_ROUNDS = 5
HUNG_ROUNDS_AT_START = 40
ROUNDS_AFTER_FULL_DISK = 100
SAMPLES, BUSY_SAMPLES = 20, 16
BUSY_STATES = ("R", "D", "t")  # it runs or waits for a CPU; it waits for a disk; a debugger holds it


class HangWatch:
    """Watches one server, which is ready now. accepts_by: asks the gateway whether it uses "broker" or "outbox"."""

    def __init__(self, server: RabbitMQ | Redis, keeper: Keeper, folder: str, accepts_by: Callable[[], str]) -> None:
        self._server, self._keeper, self._folder, self._accepts_by = server, keeper, folder, accepts_by
        self._watched, self._has_started = keeper.process, True
        self._failed_rounds = self._strict_rounds = 0
        self._hung: process.Process | None = None

    def start(self) -> None:
        """The rounds have a thread, because servers and disks can block."""
        threading.Thread(target=self._run, daemon=True).start()

    def kill_if_hung(self, say: Callable[[str], None]) -> None:
        """For the keeper's thread. The keeper then starts the server again."""
        if (hung := self._hung) and hung is self._keeper.process:
            self._hung = None
            say(f"{hung.name} does not serve, although it is idle and its disk has room; see {hung.program.log}")
            hung.kill()

    def _run(self) -> None:
        while True:
            try:
                self.check()
            except (OSError, Refused):  # the folder is gone, or the clock is wrong: a restart would not help
                time.sleep(ROUND_SECONDS)

    def check(self) -> None:
        """One round."""
        if (current := self._keeper.process) is not self._watched:
            self._watched, self._has_started = current, False
            self._failed_rounds = self._strict_rounds = 0
        has_room = disk.has_room(self._folder)
        self._strict_rounds = max(0, self._strict_rounds - 1) if has_room else ROUNDS_AFTER_FULL_DISK
        if not current or not has_room or self._serves():
            self._failed_rounds = 0
            time.sleep(ROUND_SECONDS)
        elif _is_busy(current.pid) or not disk.takes_writes(self._folder):
            self._failed_rounds = 0
        else:
            self._failed_rounds += 1
            if self._failed_rounds >= (HUNG_ROUNDS if self._has_started else HUNG_ROUNDS_AT_START):
                self._hung = current

    def _serves(self) -> bool:
        self._has_started = self._has_started or self._server.is_ready()
        if isinstance(self._server, Redis):
            return self._server.answers(ROUND_SECONDS)
        if self._strict_rounds:  # a full disk can end only its queues, or only its logins
            return self._accepts_by() != "outbox" and self._server.answers(ROUND_SECONDS)
        return self._accepts_by() == "broker" or self._server.answers(ROUND_SECONDS)  # it logs each login


def _is_busy(pid: int) -> bool:
    """Takes a round. A server that hangs is busy now and then too, since clients keep connecting."""
    count = 0
    for _ in range(SAMPLES):
        count += _has_busy_thread(pid)
        time.sleep(ROUND_SECONDS / SAMPLES)
    return count >= BUSY_SAMPLES


def _has_busy_thread(pid: int) -> bool:
    with contextlib.suppress(OSError):  # it has ended
        states = (path.read_text("ascii", "replace").rpartition(") ")[2][:1]
                  for path in Path(f"/proc/{pid}/task").glob("*/stat"))
        return any(state in BUSY_STATES for state in states) or any(map(_has_busy_thread, process.children_of(pid)))
    return False
