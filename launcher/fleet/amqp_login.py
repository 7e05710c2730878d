# SPDX-License-Identifier: Apache-2.0
"""Asks RabbitMQ for a login. After a full disk it may still greet, and then answer nothing."""

import socket
import struct

GREETING = b"AMQP\x00\x00\x09\x01"
HEADER = struct.Struct(">BHIHH")  # of a frame: type, channel, size; class and method
METHOD_FRAME, CONNECTION, FRAME_END = 1, 10, b"\xce"
START, START_OK, TUNE, TUNE_OK, OPEN, OPEN_OK, CLOSE, CLOSE_OK = 10, 11, 30, 31, 40, 41, 50, 51


def succeeds(address: str, port: int, user: str, password: str, seconds: float) -> bool:
    """Opens a connection to the vhost /, and closes it. seconds: for each answer."""
    secret = f"\0{user}\0{password}".encode()
    dialogue = (
        (GREETING, START),
        (_frame(START_OK, bytes(4) + b"\x05PLAIN" + struct.pack(">I", len(secret)) + secret + b"\x05en_US"), TUNE),
        (_frame(TUNE_OK, struct.pack(">HIH", 1, 8192, 0)) + _frame(OPEN, b"\x01/\0\0"), OPEN_OK),
        (_frame(CLOSE, struct.pack(">HBHH", 200, 0, 0, 0)), CLOSE_OK))
    try:
        with socket.create_connection((address, port), seconds) as connection, connection.makefile("rb") as answers:
            for question, expected in dialogue:
                connection.sendall(question)
                _, _, size, _, method = HEADER.unpack(answers.read(HEADER.size))
                if method != expected:
                    return False
                answers.read(size - 4 + len(FRAME_END))
    except (OSError, struct.error):
        return False
    return True


def _frame(method: int, fields: bytes) -> bytes:
    return HEADER.pack(METHOD_FRAME, 0, 4 + len(fields), CONNECTION, method) + fields + FRAME_END
