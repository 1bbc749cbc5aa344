# SPDX-License-Identifier: MIT
"""POST /orders queues an order. GET /orders lists the booked orders."""

import json
import os
import time
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

from store import MISTAKE, store


def accept(order: int) -> bool:
    key = f"order-{order}"  # the same if the customer repeats the order
    for _ in range(10):
        try:
            store.put(order, None if MISTAKE == "retry" else key)
            return True
        except store.Error as error:
            print("retrying order", order, "after", repr(error))
            time.sleep(0.1)
    return False


class Api(BaseHTTPRequestHandler):
    def answer(self, status: int, value: object) -> None:
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(200 if accept(json.loads(body)["id"]) else 503, {})

    def do_GET(self) -> None:
        try:
            pending = store.pending()
            booked = [order for _, order in store.load(0)]
            self.answer(200, {"pending": pending, "booked": booked})
        except store.Error as error:
            self.answer(503, str(error))


ThreadingTCPServer.allow_reuse_address = True
address = os.environ["HOST"], int(os.environ["PORT"])
ThreadingTCPServer(address, Api).serve_forever()
