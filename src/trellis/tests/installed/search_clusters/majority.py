"""A store whose newest state wins among a majority: majority.py BUG DATA OWN_ADDRESS ADDRESS..

With the bug `in-place` it truncates its file before each write, and with `unsynced` it never syncs.
"""

import fcntl
import json
import os
import sys
import threading
import time
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

bug, folder, own_address, *addresses = sys.argv[1:]
path = Path(folder, "state")
state = json.loads(path.exists() and path.read_text() or '{"number": 0, "keys": {}}')
saving = threading.Lock()


def adopt(offered):
    with saving:
        if offered["number"] > state["number"]:
            target = path if bug == "in-place" else path.with_suffix(".new")
            with target.open("w") as file:
                json.dump(offered, file)
                file.flush()
                if bug != "unsynced":
                    os.fsync(file.fileno())
            if target != path:
                target.rename(path)
            if bug != "unsynced":
                folder = os.open(path.parent, os.O_RDONLY)
                os.fsync(folder)
                os.close(folder)
            state.update(offered)
        return dict(state)


def offer_to_all(offered):
    """Returns the newest state of a majority."""
    states = []
    for address in addresses:
        connection = HTTPConnection(address, timeout=2)
        try:
            connection.request("POST", "/", json.dumps(offered))
            states.append(json.load(connection.getresponse()))
        except (OSError, HTTPException, ValueError):
            pass
    if 2 * len(states) <= len(addresses):
        raise ConnectionError
    return max(states, key=lambda it: it["number"])


class Handler(BaseHTTPRequestHandler):
    def body(self):
        return self.rfile.read(int(self.headers["Content-Length"])).decode()

    def reply(self, status, value):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def serve(self, changes):
        try:
            # In place of a leader, a lock on this file lets one node serve at a time.
            with Path(__file__).open() as turn:
                fcntl.flock(turn, fcntl.LOCK_EX)
                newest = offer_to_all({"number": 0})
                if changes:
                    newest = {"number": time.time_ns(), "keys": newest["keys"] | changes}
                    offer_to_all(newest)
            self.reply(200, newest["keys"].get(self.path))
        except ConnectionError:
            self.reply(504, "no majority")

    def do_POST(self):
        self.reply(200, adopt(json.loads(self.body())))

    def do_PUT(self):
        self.serve({self.path: self.body()})

    def do_GET(self):
        self.serve({})

    def log_message(self, *_):
        pass


host, port = own_address.split(":")
ThreadingHTTPServer((host, int(port)), Handler).serve_forever()
