"""A chain driver for the payments of devchain. The argument names a bug to plant."""

import hashlib
import json
import sys
from typing import Any


def digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, separators=(",", ":")).encode()).hexdigest()


def sign(op: dict[str, Any]) -> dict[str, Any]:
    outputs = [{"value": it["value"], "pk": it["owner"]} for it in op["outputs"]]
    if sys.argv[1] == "wrong-owner":
        outputs[0]["pk"] = outputs[-1]["pk"]
    ops = [{"opcode": 0, "payload": {"inputs": [it["id"] for it in op["inputs"]], "outputs": outputs}}]
    [secret] = op["keys"].values()
    txid = digest(ops)
    proof = {"Ed25519Sig": secret + digest([secret, txid])}
    return {
        "id": txid[::-1] if sys.argv[1] == "wrong-id" else txid,
        "transaction": {"mantle_tx": {"hash": txid, "ops": ops}, "ops_proofs": [proof]},
    }


for line in sys.stdin:
    operation = json.loads(line)
    print(json.dumps({"ok": sign(operation) if operation["op"] == "sign" else 10}), flush=True)
