"""A correct store whose nodes share a folder: `serve FOLDER LISTEN LEADER HABIT`, or `drive FOLDER SECONDS_TO_START [SECONDS_TO_READ]`."""

import contextlib
import fcntl
import itertools
import json
import pathlib
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

mode, folder, *arguments = sys.argv[1:]
folder = pathlib.Path(folder)
folder.mkdir(exist_ok=True)
requests = itertools.count(1)


def perform(op, key, value=None, old=None, local=None):
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        file = folder / key
        stored = file.read_text() if file.exists() else None
        if op == "read":
            return stored
        if op == "delete":
            file.unlink()
            return True
        if op == "write" or stored == old:
            # A driver may be killed at any moment.
            (folder / "next").write_text(value)
            (folder / "next").replace(file)
            return True
        return False


def respond(path):
    _, leader, habit = arguments
    url = urlsplit(path)
    op, query = url.path[1:], dict(parse_qsl(url.query, keep_blank_values=True))
    if op not in ("read", "write", "cas", "delete"):
        return 404, "no such route"
    turn = next(requests)
    if habit == "sheds" and turn % 5 == 0:
        return [(200, "LOADING"), (404, "LOADING"), (503, "")][turn % 3]
    if leader != "self" and "local" not in query:
        return 307, ""
    result = perform(op, **query)
    if result is None or result is False:
        return (404 if result is None else 412), ""
    return 200, "true" if result is True else result


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def handle(self):
        # Clients that are stopped reset their connections.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def do_POST(self):
        status, text = respond(self.path)
        self.send_response_only(status)
        if status == 307:
            self.send_header("Location", f"http://{arguments[1]}{self.path}")
        self.send_header("Content-Length", len(text.encode()))
        self.end_headers()
        self.wfile.write(text.encode())


if mode == "serve":
    host, port = arguments[0].rsplit(":", 1)
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer((host, int(port)), Handler).serve_forever()

with open("drivers", "a") as drivers:
    print("started", file=drivers)
print("loading", file=sys.stderr, flush=True)
time.sleep(float(arguments[0]))
for line in sys.stdin:
    asked = json.loads(line)
    if asked["op"] == "read" and arguments[1:]:
        time.sleep(float(arguments[1]))
    if asked["op"] != "watch":
        answer = {"ok": perform(**asked)}
    elif asked["name"] == "status":
        with open("polls", "a") as polls:
            print("polled", file=polls)
        answer = {"ok": {"peers": []}}
    else:
        answer = {"failed": "no such value"}
    print(json.dumps(answer), flush=True)
