# SPDX-License-Identifier: MIT
"""A mock of a payment provider, which charges each order at most once.

POST /ID charges an order. GET / lists the charged orders.
"""

import json
import os
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

charged = set()


class Pay(BaseHTTPRequestHandler):
    def answer(self, value):
        self.send_response_only(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_POST(self):
        charged.add(int(self.path[1:]))
        self.answer(True)

    def do_GET(self):
        self.answer(list(charged))


address = os.environ["HOST"], int(os.environ["PORT"])
ThreadingTCPServer(address, Pay).serve_forever()
