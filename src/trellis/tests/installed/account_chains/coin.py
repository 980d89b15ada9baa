"""A node of a chain without wallets, whose ids are in Base58: coin.py HTTP P2P DATA [PEER..]

A node without a peer makes the blocks. The others copy those of their first peer, and pass payments on to it.
"""

import contextlib
import hashlib
import json
import sys
import threading
import time
import urllib.request
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

Json = dict[str, Any]
DIGITS = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
KEEPS_BLOCKS = True
saved = Path(sys.argv[3], "blocks")
peers = sys.argv[4:]
chain: list[Json] = []
by_id: dict[str, Json] = {}
pending: list[str] = []


def base58(digest: bytes, length: int) -> str:
    number = int.from_bytes(digest, "big")
    return "".join(DIGITS[number // 58**place % 58] for place in reversed(range(length)))


def sealed(block: Json) -> Json:
    return {**block, "id": base58(hashlib.sha256(json.dumps(block).encode()).digest(), 44)}


def add(block: Json) -> None:
    by_id[block["id"]] = block
    chain.append(block)


def ask_peer(path: str, body: Any = None) -> Any:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{peers[0]}{path}", body, timeout=2) as response:
        return json.load(response)


class Node(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        _, route, argument = (self.path + "/").split("/")[:3]
        if route == "blocks":
            return self.respond(by_id.get(argument))
        if route == "heights":
            return self.respond(chain[int(argument)] if int(argument) < len(chain) else None)
        if route == "from":
            return self.respond(chain[int(argument) :])
        if route == "receipts":
            is_included = any(argument in it["transactions"] for it in chain)
            return self.respond({"code": 0} if is_included else None)
        self.respond({"id": chain[-1]["id"], "peers": len(peers)})

    def do_POST(self) -> None:
        if peers:
            try:
                answer = ask_peer(self.path, b"")
            except OSError:
                return self.send_error(503)
            return self.respond(answer)
        signature = base58(hashlib.sha512(uuid.uuid4().bytes).digest(), 88)
        if self.path == "/pay":
            pending.append(signature)
        self.respond({"signature": signature, "status": "ok"})

    def respond(self, body: object) -> None:
        self.send_response(404 if body is None else 200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_: object) -> None:
        pass


def new_blocks() -> Any:
    if peers:
        with contextlib.suppress(OSError):
            return ask_peer(f"/from/{len(chain)}")
        return []
    transactions = [pending.pop(0) for _ in range(len(pending))]
    return [sealed({"parent": chain[-1]["id"], "height": len(chain), "time": int(time.time()), "transactions": transactions})]


add(sealed({"parent": "1" * 32, "height": 0, "time": 1_700_000_000, "transactions": []}))
for line in saved.read_text().splitlines() if KEEPS_BLOCKS and saved.exists() else []:
    add(json.loads(line))
for address in sys.argv[1:3]:
    host, port = address.rsplit(":", 1)
    threading.Thread(target=ThreadingHTTPServer((host, int(port)), Node).serve_forever).start()
while True:
    time.sleep(0.2)
    for new in new_blocks():
        with saved.open("a") as file:
            file.write(json.dumps(new) + "\n")
        add(new)
