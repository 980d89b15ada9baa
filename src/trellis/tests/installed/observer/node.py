"""The chain routes of a Logos node, whose chain changes on request. usage: node.py PORT

As on a real node, a list of headers fails if `to` is no ancestor of `from`.
"""
import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qs, urlparse

GENESIS = "01" * 32
headers, chain, faults = {}, [GENESIS], set()


def grow(count):
    for _ in range(count):
        slot = len(headers) + 1
        block = f"{slot:02x}" + "ab" * 31
        headers[block] = {"id": block, "parent_block": chain[-1], "slot": slot}
        chain.append(block)


def change(what, count="0"):
    if what == "break":
        faults.add(what)
    if what in ("drop", "replace"):
        del chain[-int(count):]
    if what != "drop":
        grow(int(count) + 1)
    return 200, {}


def ancestors(top, last):
    ids = [top]
    while ids[-1] != last and ids[-1] in headers:
        ids.append(headers[ids[-1]]["parent_block"])
    if faults or ids[-1] != last:
        return 500, {"code": 500, "message": "the parent is missing"}
    return 200, ids


def read(path, query):
    if path == "/cryptarchia/info":
        tip = {"tip": chain[-1], "slot": len(headers), "height": len(chain) - 1}
        info = {"lib": GENESIS, "lib_slot": 0, "state": "Online", **tip}
        return 200, {"cryptarchia_info": info, "phase": "Following"}
    if path == "/cryptarchia/headers":
        return ancestors(query["from"][0], query.get("to", [GENESIS])[0])
    if path == "/cryptarchia/blocks":
        return 200, []
    if path[-64:] in headers:
        return 200, {"header": headers[path[-64:]], "transactions": []}
    return 404, {"code": 404, "message": "unknown"}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlparse(self.path)
        self.answer(*read(url.path, parse_qs(url.query)))

    def do_POST(self):
        self.answer(*change(*self.path.split("/")[1:]))

    def answer(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


grow(5)
HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
