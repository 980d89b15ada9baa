"""A node that logs how each request for its head arrives: chain.py PORT CERT KEY"""

import json
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TOP = 9


class Connection(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    is_new = True

    def do_GET(self) -> None:
        if self.path == "/head":
            print("new" if self.is_new else "kept", self.headers.get("Connection", "open"), flush=True)
        self.is_new = False
        height = TOP if self.path == "/head" else int(self.path.split("block-")[1])
        block = {"id": f"block-{height}", "parent": f"block-{height - 1}", "height": height}
        body = json.dumps(block).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[2], sys.argv[3])
server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Connection)
server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()
