"""A small shop with a bug. It is an example to test, and not safe for real use.

usage: shop.py api ADDRESS | worker | proxy ADDRESS REPLICA...
"""

import contextlib
import hmac
import http.client
import itertools
import json
import logging
import os
import random
import sys
import time
import uuid
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl

from database import query

Response = tuple[int, dict[str, str], object]
SESSION = "session=" + hmac.new(b"the key of the example", b"customer", "sha256").hexdigest()


def charge(cart: str) -> bool:
    with contextlib.closing(http.client.HTTPConnection(os.environ["PAYMENTS"], timeout=2)) as connection:
        connection.request("POST", "/charges", json.dumps({"cart": cart}), {"Content-Type": "application/json"})
        return connection.getresponse().status == 200


def place_order(cart: str, product: str) -> Any:
    if os.environ["FIXED"] != "yes":
        # The bug: if only the reply is lost, `query` inserts the order a second time.
        return query("insert into orders (cart, product) values ($1, $2) returning *", cart, product)[0]
    # The fix: all attempts have the same id, so a second one finds the first order.
    sql = """insert into orders (id, cart, product) values ($1, $2, $3)
             on conflict (id) do update set id = excluded.id returning *"""
    return query(sql, uuid.uuid4(), cart, product)[0]


class Handler(BaseHTTPRequestHandler):
    def respond(self, body: bytes) -> Response:
        raise NotImplementedError

    def shipments(self) -> Iterator[bytes]:
        raise NotImplementedError

    def send_events(self, events: Iterator[bytes]) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        for event in events:
            self.wfile.write(event)

    def do_GET(self) -> None:
        if self.path == "/shipments":
            self.send_events(self.shipments())
            return
        try:
            status, headers, value = self.respond(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        except (KeyError, ValueError) as error:
            status, headers, value = 400, {}, {"error": repr(error)}
        except (OSError, http.client.HTTPException) as error:
            status, headers, value = 503, {}, {"error": repr(error)}
        body = json.dumps(value).encode()
        self.send_response(status)
        for name, text in {**headers, "Content-Type": "application/json", "Content-Length": str(len(body))}.items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def handle(self) -> None:
        # A client may give up before its response.
        with contextlib.suppress(ConnectionError):
            super().handle()


class Api(Handler):
    def shipments(self) -> Iterator[bytes]:
        last = self.headers["Last-Event-ID"] or query("select coalesce(max(shipment), 0) as last from orders")[0]["last"]
        yield f"id: {last}\nevent: connected\ndata: {{}}\n\n".encode()
        while True:
            for order in query("select id, shipment from orders where shipment > $1 order by shipment", last):
                last = order["shipment"]
                yield f"id: {last}\nevent: shipped\ndata: {json.dumps(order)}\n\n".encode()
            time.sleep(0.2)

    def respond(self, body: bytes) -> Response:
        route = f"{self.command} {self.path}"
        if route == "GET /version":
            return 200, {}, {"version": int(os.environ["VERSION"])}
        if route == "GET /products":
            return 200, {}, query("select * from products order by name")
        if route == "POST /products":
            product = json.loads(body)
            sql = "insert into products values ($1, $2) on conflict (name) do update set price = $2 returning *"
            return 201, {}, query(sql, product["name"], product["price"])[0]
        if route == "POST /login" and dict(parse_qsl(body.decode())) == {"user": "customer", "password": "open sesame"}:
            return 200, {"Set-Cookie": f"{SESSION}; HttpOnly"}, {"user": "customer"}
        if self.headers["Cookie"] != SESSION:
            return 401, {}, {"error": "not logged in"}
        if route == "GET /orders":
            return 200, {}, query("select * from orders")
        if route == "POST /orders":
            wanted = json.loads(body)
            if not charge(wanted["cart"]):
                return 402, {}, {"error": "the payment was declined"}
            order = place_order(wanted["cart"], wanted["product"])
            return 201, {"Location": f"/orders/{order['id']}"}, order
        found = query("select * from orders where id::text = $1", route.removeprefix("GET /orders/"))
        return (200, {}, found[0]) if found else (404, {}, {"error": "not found"})


class Proxy(Handler):
    def shipments(self) -> Iterator[bytes]:
        """Keeps its client connected. When a replica stops, the next one goes on after the last event."""
        headers: dict[str, str] = {}
        for replica in itertools.cycle(sys.argv[3:]):
            connection = http.client.HTTPConnection(replica)
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                connection.request("GET", "/shipments", headers=headers)
                event = b""
                for line in connection.getresponse():
                    event += line
                    if line == b"\n":
                        yield event
                        headers["Last-Event-ID"] = event.split()[1].decode()
                        event = b""
            time.sleep(1)

    def respond(self, body: bytes) -> Response:
        replicas = sys.argv[3:]
        random.shuffle(replicas)
        # During an upgrade, the first replica may come back just as the second one stops.
        for replica in replicas * 2:
            try:
                return self.forward(replica, body)
            except (OSError, http.client.HTTPException) as error:
                # A POST that has reached a replica must not be repeated.
                if self.command != "GET" and not isinstance(error, ConnectionRefusedError):
                    raise
        raise ConnectionError("no replica is available")

    def forward(self, replica: str, body: bytes) -> Response:
        with contextlib.closing(http.client.HTTPConnection(replica, timeout=10)) as connection:
            connection.request(self.command, self.path, body, dict(self.headers.items()))
            response = connection.getresponse()
            headers = {name: text for name, text in response.getheaders() if name in ("Location", "Set-Cookie")}
            return response.status, headers, json.load(response)


def ship_orders() -> None:
    logging.info("waiting for orders")
    sql = "update orders set status = 'shipped', shipment = nextval('shipments') where status = 'paid' returning id"
    while True:
        with contextlib.suppress(ConnectionError):
            for order in query(sql):
                logging.info("shipped %s", order["id"])
        time.sleep(0.5)


class Server(ThreadingHTTPServer):
    # With Python's default of 5, a short stall under load makes new connections time out.
    request_queue_size = 1024


def serve(handler: type[Handler]) -> None:
    host, port = sys.argv[2].rsplit(":", 1)
    Server((host, int(port)), handler).serve_forever()


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    if sys.argv[1] == "worker":
        ship_orders()
    else:
        serve(Proxy if sys.argv[1] == "proxy" else Api)
