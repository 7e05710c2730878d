# SPDX-License-Identifier: Apache-2.0
"""A TCP proxy on loopback that delays traffic like a long network link, and counts round trips, connections and bytes.

Bytes arrive half a round trip after they were sent, and a new connection first costs one round trip. There is no slow
start and no loss.

Round trips are counted as the longest chain of a request, its answer, a later request and so on, over all connections.
Requests that are under way together count once, so the count hardly depends on the speed of the machine.
"""

import asyncio
import contextlib
import dataclasses
import functools
import threading
from collections.abc import Iterator, Mapping

HOST = "127.0.0.1"
PIECE_BYTES = 1 << 16
WINDOW_PIECES = 256  # under way in one direction of a connection; then the sender must wait

Piece = tuple[float, int, bytes]  # when it arrives, its round trip, its bytes (none: the end)


@dataclasses.dataclass
class Traffic:
    round_trips: int = 0
    connections: int = 0
    bytes_up: int = 0  # to the server
    bytes_down: int = 0


@dataclasses.dataclass
class _Connection:
    traffic: Traffic
    asked: int = 0  # the round trip of the last bytes that the server has received


class Link:
    """ports: the server's port for each of the proxy's own. The attributes may be changed at any time."""

    def __init__(self, ports: Mapping[int, int]) -> None:
        self.round_trip_seconds = 0.0
        self.upload_bytes_per_second: float | None = None  # of each connection
        self._traffic = {port: Traffic() for port in ports.values()}
        self._loop = asyncio.new_event_loop()
        self._servers = [self._loop.run_until_complete(
            asyncio.start_server(functools.partial(self._serve, port), HOST, own, backlog=1024))
            for own, port in ports.items()]
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    @contextlib.contextmanager
    def counting(self, port: int) -> Iterator[Traffic]:
        """Yields what has, when the block ends, the block's traffic with this port of the server."""
        counted, before = Traffic(), dataclasses.replace(self._traffic[port])
        yield counted
        for name, value in vars(self._traffic[port]).items():
            setattr(counted, name, value - getattr(before, name))

    async def _serve(self, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        traffic = self._traffic[port]
        traffic.connections += 1
        handshake = traffic.round_trips + 1
        await asyncio.sleep(self.round_trip_seconds)
        traffic.round_trips = max(traffic.round_trips, handshake)
        with contextlib.suppress(OSError), contextlib.closing(writer):
            server_reader, server_writer = await asyncio.open_connection(HOST, port)
            with contextlib.closing(server_writer):
                connection = _Connection(traffic)
                await asyncio.gather(self._forward(connection, reader, server_writer, is_up=True),
                                     self._forward(connection, server_reader, writer, is_up=False))

    async def _forward(self, connection: _Connection, reader: asyncio.StreamReader, writer: asyncio.StreamWriter,
                       is_up: bool) -> None:
        pieces: asyncio.Queue[Piece] = asyncio.Queue(WINDOW_PIECES)
        delivery = asyncio.create_task(self._deliver(connection, pieces, writer, is_up))
        while True:
            try:
                data = await reader.read(PIECE_BYTES)
            except OSError:
                data = b""
            round_trip = connection.traffic.round_trips + 1 if is_up else connection.asked
            await pieces.put((self._loop.time() + self.round_trip_seconds / 2, round_trip, data))
            if not data:
                return await delivery
            if is_up and self.upload_bytes_per_second:
                await asyncio.sleep(len(data) / self.upload_bytes_per_second)

    async def _deliver(self, connection: _Connection, pieces: asyncio.Queue[Piece], writer: asyncio.StreamWriter,
                       is_up: bool) -> None:
        traffic = connection.traffic
        while True:
            arrival, round_trip, data = await pieces.get()
            await asyncio.sleep(arrival - self._loop.time())
            if not data:
                return writer.close()
            if is_up:
                connection.asked = round_trip
                traffic.bytes_up += len(data)
            else:
                traffic.round_trips = max(traffic.round_trips, round_trip)
                traffic.bytes_down += len(data)
            if not writer.is_closing():
                writer.write(data)
                with contextlib.suppress(OSError):  # the other direction sees the end of this connection too
                    await writer.drain()
