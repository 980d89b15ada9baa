"""A store whose first node copies each write to the others. usage: replica.py DATA BUG OWN_URL URLS..

With the bug `delete-first`, a follower deletes its file before it renames the new one.
"""
import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import urlparse
from urllib.request import ProxyHandler, Request, build_opener

data, bug, own, leader, *followers = sys.argv[1:]
path = f"{data}/keys"
keys = json.load(open(path)) if os.path.exists(path) else {}
send = build_opener(ProxyHandler({})).open


def store(key, value):
    keys[key] = value
    with open(f"{path}.new", "w") as file:
        json.dump(keys, file)
    if bug == "delete-first" and own != leader and os.path.exists(path):
        os.remove(path)
    os.rename(f"{path}.new", path)


class Handler(BaseHTTPRequestHandler):
    def answer(self, status, value=None):
        self.send_response(status)
        self.send_header("Location", leader + self.path)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_GET(self):
        self.answer(200, keys.get(self.path))

    def do_POST(self):
        store(self.path, self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.answer(200)

    def do_PUT(self):
        value = self.rfile.read(int(self.headers["Content-Length"]))
        if own != leader:
            return self.answer(307)
        store(self.path, value.decode())
        try:
            for follower in followers:
                send(Request(follower + self.path, value), timeout=5).read()
        except OSError:
            return self.answer(503)
        self.answer(200, True)


HTTPServer((urlparse(own).hostname, urlparse(own).port), Handler).serve_forever()
