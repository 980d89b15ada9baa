"""A minimal client for PostgreSQL, so that the example needs no Python package."""

import json
import logging
import os
import queue
import socket
import struct
import time
from typing import Any

TIMEOUT_SECONDS = 1
ATTEMPTS = 20
PROTOCOL_VERSION = 3 << 16


def message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack("!i", len(body) + 4) + body


class Connection:
    def __init__(self) -> None:
        host, port = os.environ["DATABASE"].rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), TIMEOUT_SECONDS)
        self.replies = self.socket.makefile("rb")
        self.exchange(message(b"", struct.pack("!i", PROTOCOL_VERSION) + b"user\0postgres\0\0"))

    def execute(self, sql: str, values: tuple[object, ...]) -> list[Any]:
        statement = f"with result as ({sql}) select to_json(result) from result"
        texts = [str(value).encode() for value in values]
        bound = struct.pack("!h", len(texts)) + b"".join(struct.pack("!i", len(text)) + text for text in texts)
        return self.exchange(
            message(b"P", b"\0" + statement.encode() + bytes(3))  # Parse
            + message(b"B", bytes(4) + bound + bytes(2))  # Bind
            + message(b"E", bytes(5))  # Execute
            + message(b"S", b"")  # Sync
        )

    def exchange(self, messages: bytes) -> list[Any]:
        self.socket.sendall(messages)
        rows = []
        while True:
            kind, length = struct.unpack("!ci", self.read(5))
            body = self.read(length - 4)
            if kind == b"D":  # DataRow
                rows.append(json.loads(body[6:]))
            elif kind == b"E":  # ErrorResponse
                fields = {field[0]: field[1:] for field in body.decode().split("\0") if field}
                raise (ConnectionError if fields["V"] == "FATAL" else ValueError)(fields["M"])
            elif kind == b"Z":  # ReadyForQuery
                return rows

    def read(self, length: int) -> bytes:
        data = self.replies.read(length)
        if len(data) < length:
            raise ConnectionError("the connection was closed")
        return data


idle: queue.SimpleQueue[Connection] = queue.SimpleQueue()


def connect() -> Connection:
    try:
        return idle.get_nowait()
    except queue.Empty:
        return Connection()


def query(sql: str, *values: object) -> list[Any]:
    """Returns the rows of a statement. If no reply comes, it runs the statement again on another connection."""
    for _ in range(ATTEMPTS):
        try:
            connection = connect()
            rows = connection.execute(sql, values)
            idle.put(connection)
            return rows
        except OSError as error:
            logging.warning("no reply from the database (%s); trying again", error)
            time.sleep(0.2)
    raise ConnectionError("the database is unavailable")
