"""A replicated store that survives each kind of fault, except the one that FLAW names: survivor.py FLAW DATA LISTEN [PEER..]

Each node takes writes, and acknowledges one when its own log and that of a peer have it. The newest version of a key wins.
"""

import contextlib
import json
import os
import signal
import sys
import threading
import time
import urllib.request
import uuid
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Optional

# The version, the key, and the value or None.
Entry = list[Any]
flaw, data, listen, *peers = sys.argv[1:]
# These stores send each write once, and never repair a peer that has missed it.
is_hasty = flaw in ("partitions", "cuts", "delays", "member changes")
path = Path(data, "log")
epoch = uuid.uuid4().hex
lock = threading.Lock()
entries: list[Entry] = []
latest: dict[str, Entry] = {}


def remember(entry: Entry) -> None:
    entries.append(entry)
    latest[entry[1]] = entry


def recover() -> None:
    lines = path.read_bytes().split(b"\n") if path.exists() else [b""]
    records = [it + b"\n" for it in lines[:-1]] + [it for it in lines[-1:] if it]
    size = 0
    for number, record in enumerate(records, 1):
        is_whole = record.endswith(b"\n")
        if is_whole and (record[:8] == b"%08x" % zlib.crc32(record[8:]) or flaw == "damaged files"):
            with contextlib.suppress(ValueError):
                remember(json.loads(record[8:]))
            size += len(record)
        elif number < len(records) or flaw == "torn writes" or is_whole and flaw == "reordered writes":
            sys.exit(f"fatal: record {number} is damaged")
    log.truncate(size)
    os.fsync(log.fileno())


def sync() -> None:
    while flaw != "power losses":
        try:
            return os.fsync(log.fileno())
        except OSError:
            if flaw == "failing disks":
                return
            if flaw != "sync errors":
                os._exit(1)
            time.sleep(0.05)


def store(entry: Entry) -> None:
    with lock:
        if entry[1] in latest and latest[entry[1]][0] >= entry[0]:
            return
        began = time.monotonic()
        text = json.dumps(entry).encode() + b"\n"
        log.write(b"%08x" % zlib.crc32(text) + text)
        if flaw != "kills":
            log.flush()
        # Most power losses then meet an unsynced record.
        time.sleep(0.02)
        sync()
        if flaw != "slow disks" or time.monotonic() - began < 0.4:
            remember(entry)


def ask(peer: str, route: str, entry: Optional[Entry] = None) -> Any:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    body = json.dumps(entry).encode() if entry else None
    with contextlib.suppress(OSError, ValueError):
        with opener.open(f"http://{peer}{route}", body, timeout=0.3 if is_hasty else 2) as response:
            return json.load(response)
    return None


def repair_from(peer: str) -> None:
    known_epoch = "none"
    count = 0
    while True:
        time.sleep(0.2)
        with contextlib.suppress(Exception):
            known_epoch, count, news = ask(peer, f"/since/{known_epoch}/{count}")
            for entry in news:
                store(entry)


class Node(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        _, route, *rest = self.path.split("/")
        if route == "since":
            first = int(rest[1]) if rest[0] == epoch else 0
            news = entries[first:]
            return self.respond([epoch, first + len(news), news])
        self.respond(latest[route][2] if route in latest else None)

    def do_PUT(self) -> None:
        # All nodes share this clock, and no fault moves it.
        entry = [time.monotonic_ns(), self.path[1:], self.body() if self.command == "PUT" else None]
        store(entry)
        copies = [ask(peer, "/copy", entry) for peer in peers]
        self.respond(True, 200 if is_hasty or not peers or any(copies) else 500)

    do_DELETE = do_PUT

    def do_POST(self) -> None:
        if self.path == "/copy":
            store(json.loads(self.body()))
        elif self.path == "/compact" and flaw == "declared faults":
            latest.clear()
        self.respond(True)

    def body(self) -> str:
        return self.rfile.read(int(self.headers["Content-Length"])).decode()

    def respond(self, body: object, status: int = 200) -> None:
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_: object) -> None:
        """A fault may cut a request short."""


def stop(*_: object) -> None:
    if flaw == "restarts":
        path.unlink()
    os._exit(0)


log = path.open("ab", 1 << 24)
recover()
signal.signal(signal.SIGTERM, stop)
host, port = listen.rsplit(":", 1)
threading.Thread(target=Server((host, int(port)), Node).serve_forever).start()
for address in [] if is_hasty else peers:
    threading.Thread(target=repair_from, args=[address]).start()
while True:
    steady = time.monotonic()
    wall = time.time()
    time.sleep(0.05)
    slept = time.monotonic() - steady
    if flaw == "pauses" and slept > 0.9 or flaw == "clock jumps" and abs(time.time() - wall - slept) > 1:
        latest.clear()
