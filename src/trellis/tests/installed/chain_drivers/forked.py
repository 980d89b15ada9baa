"""A chain driver for the Logos rehearsal with DEVCHAIN_FORK, whose value is the argument."""

import hashlib
import json
import os
import socket
import struct
import sys
from typing import Any, Callable

Json = dict[str, Any]
ZERO = "00" * 32
INPUTS_MAX = 32


def blake(data: bytes) -> bytes:
    return hashlib.blake2b(data, digest_size=32).digest()


def transfer(inputs: list[Json], outputs: list[Json]) -> tuple[Json, bytes]:
    ids = [it["id"] for it in inputs]
    notes = [{"value": it["value"], "pk": it["owner"]} for it in outputs]
    raw = bytes([0, len(ids)]) + bytes.fromhex("".join(ids)) + bytes([len(notes)])
    raw += b"".join(struct.pack("<Q", it["value"]) + bytes.fromhex(it["pk"]) for it in notes)
    return {"opcode": 0, "payload": {"inputs": ids, "outputs": notes}}, raw


def inscription(channel: bytes, content: bytes, signer: str) -> tuple[Json, bytes]:
    payload = {"channel_id": channel.hex(), "inscription": content.hex(), "parent": ZERO, "signer": signer}
    raw = b"\x11" + channel + struct.pack("<I", len(content)) + content + bytes.fromhex(ZERO + signer)
    return {"opcode": 17, "payload": payload}, raw


def declaration(provider: Json, zk_id: str) -> tuple[Json, bytes]:
    _, _, host, _, port, _ = provider["locator"].split("/")
    locator = b"\x04" + socket.inet_aton(host) + b"\x91\x02" + struct.pack(">H", int(port)) + b"\xcd\x03"
    ids = {"provider_id": provider["provider_id"], "zk_id": zk_id, "locked_note_id": ZERO}
    raw = bytes([32, 0, 1, len(locator), 0]) + locator + bytes.fromhex("".join(ids.values()))
    return {"opcode": 32, "payload": {"service_type": "BN", "locators": [provider["locator"]], **ids}}, raw


def assemble(ops: list[tuple[Json, bytes]]) -> tuple[Json, bytes]:
    """The transaction without its proofs, and its hash."""
    fork = blake(sys.argv[1].encode())
    raw = fork + bytes([len(ops)]) + b"".join(raw for _, raw in ops)
    return {"fork_digest": fork.hex(), "ops": [op for op, _ in ops]}, blake(b"MANTLE_TXHASH_V1" + raw)


def genesis(op: Json) -> Json:
    assert "security_param" in op["deployment"]
    name = op["chain_id"].encode()
    # The nonce is random, so nodes agree only if the driver is asked once for all of them.
    parameters = bytes([len(name)]) + name + struct.pack("<I", op["time_unix_ms"] // 1000) + os.urandom(32)
    ops = [transfer([], op["outputs"]), inscription(bytes(32), parameters, ZERO)]
    ops += [declaration(it, op["outputs"][it["output"]]["owner"]) for it in op["providers"]]
    body, digest = assemble(ops)
    root = blake(b"BODY_ROOT_V1\0" + digest).hex()
    lines = ["header:", f"  body_root: '{root}'", "transactions:", f"- mantle_tx: {json.dumps(body)}"]
    lines += ["  ops_proofs:", "  - !ZkSig", f"    pi_a: '{ZERO}'", f"  - !Ed25519Sig '{ZERO}'"]
    return {"block": "\n".join(lines) + "\n"}


def fee(op: Json) -> list[int]:
    fixed = 33 + 40 * op["outputs"] + (0 if op["inscribed"] is None else 221 + op["inscribed"])
    return [fixed + 32 * inputs + 721 * -(-inputs // INPUTS_MAX) for inputs in range(1, 256)]


def sign(op: Json) -> Json:
    inputs = op["inputs"]
    parts = [inputs[at : at + INPUTS_MAX] for at in range(0, len(inputs) or 1, INPUTS_MAX)]
    ops = [transfer(part, [] if index else op["outputs"]) for index, part in enumerate(parts)]
    if op["inscription"] is not None:
        ops.append(inscription(os.urandom(32), bytes.fromhex(op["inscription"]), op["node_key"]["public"]))
    body, digest = assemble(ops)
    proofs: list[Json] = []
    for part in parts:
        signers = [it["owner"] for it in part if it["owner"] in op["keys"]]
        signed = json.dumps([signers, digest.hex()], separators=(",", ":"))
        proofs.append({"ZkSig": {"pi_a": hashlib.sha256(signed.encode()).hexdigest()}})
    proofs += [{"Ed25519Sig": ZERO}] * (len(ops) - len(parts))
    return {"id": digest.hex(), "transaction": {"mantle_tx": body, "ops_proofs": proofs}}


def forge(op: Json) -> Json:
    if op["defect"] == "bad_signature":
        op["keys"] = {}
    if op["defect"] == "unknown_input":
        op["inputs"] = [{"id": ZERO, "owner": ZERO}]
    return sign(op)


OPERATIONS: dict[str, Callable[[Json], object]] = {"hello": bool, "genesis": genesis, "fee": fee, "sign": sign, "forge": forge}
for line in sys.stdin:
    operation = json.loads(line)
    print(json.dumps({"ok": OPERATIONS[operation["op"]](operation)}), flush=True)
