"""A node of a store that is linearizable because all nodes lock one file.

Arguments: the name of the node, its address, and that file.
The node LIAR answers all reads wrongly. After `POST /break`, a node fails all requests for `/work` and keys.
`POST /break-late` breaks it during its next write, which it acknowledges 2 seconds later.
"""

import fcntl
import http.server
import os
import sys
import threading
import time
import urllib.parse

NAME, ADDRESS, LOCK = sys.argv[1:]


def store(key, value):
    """Writes `value`, or reads if there is none."""
    path = f"{LOCK}.{key}"
    with open(LOCK, "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if value:
            with open(f"{LOCK}.new", "w", encoding="utf-8") as file:
                file.write(value)
            os.replace(f"{LOCK}.new", path)
            return 200, "written"
        if not os.path.exists(path):
            return 404, ""
        with open(path, encoding="utf-8") as file:
            return 200, "invented" if NAME == "LIAR" else file.read()


class Node(http.server.BaseHTTPRequestHandler):
    is_broken = False
    on_write = None

    def answer(self):
        url = urllib.parse.urlsplit(self.path)
        if url.path.startswith("/keys/") and not Node.is_broken:
            stored = store(url.path.removeprefix("/keys/"), url.query)
            if Node.on_write and url.query:
                Node.is_broken = True
                Node.on_write.set()
                time.sleep(2)
            return stored
        if url.path == "/break-late":
            Node.on_write = threading.Event()
            Node.on_write.wait()
        if url.path == "/break":
            Node.is_broken = True
        if url.path == "/slow":
            time.sleep(10.5)
        if url.path.startswith(("/work", "/keys/")) and Node.is_broken:
            return 500, "broken"
        return 200, '{"yes": true, "no": false}'

    def do_GET(self):
        status, body = self.answer()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_):
        pass


host, port = ADDRESS.rsplit(":", 1)
Server((host, int(port)), Node).serve_forever()
