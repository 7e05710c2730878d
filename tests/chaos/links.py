# SPDX-License-Identifier: Apache-2.0
"""Proxies all connections of the fleet in a separate process, so that a fault can cut, freeze, half-open or slow them.

A link connects one program to one server. Its target can change, like an address that moves to another server.
"""

import multiprocessing
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "support"))

from fleet.process import die_with  # noqa: E402
from harness import free_port  # noqa: E402
from proxy import Proxy  # noqa: E402


class Link:
    """A handle for the proxies between one program and one server. The program connects to `port`."""

    def __init__(self, links, number, port):
        self._links, self._number, self.port = links, number, port
        self.busy = threading.Lock()  # one fault at a time

    def cut(self):
        """Resets every connection."""
        self._links.command(self._number, "cut", None)

    def set(self, name, value):
        """Sets frozen, black_hole, lag_s, cut_at or target; see proxy.py."""
        self._links.command(self._number, name, value)


class Links:
    """The proxy process. It is forked, so create it before starting any thread."""

    def __init__(self):
        context = multiprocessing.get_context("fork")
        self._pipe, child_pipe = context.Pipe()
        self._lock = threading.Lock()
        self._count = 0
        self._process = context.Process(target=_serve, args=(child_pipe, os.getpid()), daemon=True)
        self._process.start()
        self.pid = self._process.pid

    def open(self, target, routes=(("127.0.0.1", "127.0.0.1"),)):
        """Returns a new link to the port `target`. Each route is an address of the server and that of its proxy."""
        port = self.command(None, "open", (target, routes))
        self._count += 1
        return Link(self, self._count - 1, port)

    def command(self, *words):
        with self._lock:
            self._pipe.send(words)
            return self._pipe.recv()

    def close(self):
        self._process.kill()
        self._process.join()


def _serve(pipe, parent):
    die_with(parent)
    proxies = []
    while True:
        number, verb, value = pipe.recv()
        answer = None
        if verb == "open":
            (target, routes), answer = value, free_port()
            proxies.append([Proxy(target, *route, answer) for route in routes])
        elif verb == "cut":
            for proxy in proxies[number]:
                proxy.cut()
        else:
            for proxy in proxies[number]:
                setattr(proxy, verb, value)
        pipe.send(answer)
