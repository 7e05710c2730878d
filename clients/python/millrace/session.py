# SPDX-License-Identifier: Apache-2.0
"""Session: all that an Executor sets up at its first call in a process."""
from __future__ import annotations

from contextlib import suppress
from typing import Any

from ._executor.delivery import Delivery, Options
from ._executor.dispatcher import Dispatcher
from ._executor.named_sending import Sender
from ._executor.slots import Slots
from ._executor.spawning import Spawner
from .client import Client
from .errors import OutageTimeout, Refused
from .group import Group
from .named import NamedMap
from .named_ends import WAIT_SECONDS
from .progress import Progress, check_tqdm
from .spawned import FleetCalls


class Session:
    """limit: the executor's max_workers."""

    def __init__(self, client: Client, options: Options, limit: int | None) -> None:
        check_tqdm(options.has_progress)
        client._gateways.refuse_other_users()  # results are pickles, and loading one can run any code
        self.client, self.limit = client, limit
        self.delivery = Delivery(client, options)
        self.slots = Slots(client, limit, self.delivery.environment.pool)
        self.calls = FleetCalls(Spawner(self.new_sender(), limit))
        self.awaited: list[NamedMap[Any]] = []  # those that are not detached
        self.dispatcher = Dispatcher(self.delivery, self.slots, Progress(options.has_progress))

    def new_sender(self) -> Sender:
        return Sender(self.client, self.delivery, self.limit)

    def wait_for_named_maps(self) -> None:
        while self.awaited and self.dispatcher.is_in_this_process():
            with self.client, suppress(Refused):  # the group has expired
                named = self.awaited.pop()
                self._wait_for_group(named.group)
                if self.delivery.collector and not named._was_read:
                    named.failures()  # any reading collects

    def _wait_for_group(self, group: Group) -> None:
        while True:
            try:
                group.wait(WAIT_SECONDS)
                return
            except OutageTimeout:
                continue  # until the patience runs out
            except TimeoutError:
                self.slots.check_group(group)
