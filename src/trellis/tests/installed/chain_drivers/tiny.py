"""A chain of one node that begins at height 1, and makes a block for each transaction.

With the arguments HOST PORT GENESIS it is the node, and without any its driver.
"""

import hashlib
import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

Json = dict[str, Any]
blocks: list[Json] = [{"parent": "", "height": 1, "transactions": []}]
coins: Json = {}
shed: set[str] = set()
SHEDS_LOAD = False


def digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()


class Node(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.sheds():
            return
        known = {f"/blocks/{digest(it)}": it for it in blocks}
        self.respond(200, {"id": digest(blocks[-1])} if self.path == "/head" else known.get(self.path))

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.sheds():
            return
        if self.path != "/transactions":
            return self.respond(404, "no such route")
        if [coins.get(it) for it in body["inputs"]] != body["signers"]:
            return self.respond(400, "bad signature")
        txid = digest(body)
        for spent in body["inputs"]:
            del coins[spent]
        coins.update({f"{txid}:{index}": it["owner"] for index, it in enumerate(body["outputs"])})
        blocks.append({"parent": digest(blocks[-1]), "height": len(blocks) + 1, "transactions": [{"id": txid, **body}]})
        self.respond(200, txid)

    def sheds(self) -> bool:
        """Refuses the first request for each path, as a node with a full queue does."""
        if not SHEDS_LOAD or self.path in shed:
            return False
        shed.add(self.path)
        self.send_response(500)
        self.end_headers()
        self.wfile.write(b"Work queue depth exceeded")
        return True

    def respond(self, status: int, body: object) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


def perform(op: Json) -> object:
    if op["op"] == "genesis":
        outputs = [{"id": f"first-{index}", "owner": it["account"].upper()} for index, it in enumerate(op["outputs"])]
        return {"block": {it["id"]: it["owner"] for it in outputs}, "outputs": outputs}
    if op["op"] == "owner":
        return op["account"].upper()
    if op["op"] == "fee":
        return [10, 13]
    if op["op"] in ("sign", "forge"):
        signers = [it["account"].upper() for it in op["inputs"] if op["op"] == "sign"]
        body = {"signers": signers, "inputs": [it["id"] for it in op["inputs"]], "outputs": op["outputs"]}
        return {"id": digest(body), "transaction": body}
    return True


if sys.argv[1:]:
    with open(sys.argv[3]) as genesis:
        coins.update(json.load(genesis))
    HTTPServer((sys.argv[1], int(sys.argv[2])), Node).serve_forever()
for line in sys.stdin:
    print(json.dumps({"ok": perform(json.loads(line))}), flush=True)
