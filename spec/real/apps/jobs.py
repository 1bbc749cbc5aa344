# SPDX-License-Identifier: MIT
"""A queue that also lists the effects, and a worker that repeats them."""

import json
import os
import socket
import sys
import time
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

jobs, effects = [], []


class Queue(BaseHTTPRequestHandler):
    def do_GET(self):
        _, verb, job = self.path.split("/")
        if verb == "put":
            jobs.append(job)
        elif verb == "book":
            effects.append(job)
        elif verb == "done" and job in jobs:
            jobs.remove(job)
        state = json.dumps({"jobs": jobs, "effects": effects})
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json"
                         b"\r\n\r\n" + state.encode())


def call(path):
    host, port = os.environ["QUEUE_ADDRESSES"].split(":")
    with socket.create_connection((host, port)) as link:
        link.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return json.loads(link.makefile().readlines()[-1])


if sys.argv[1] == "queue":
    address = os.environ["HOST"], int(os.environ["PORT"])
    ThreadingTCPServer.request_queue_size = 128
    ThreadingTCPServer(address, Queue).serve_forever()

# The last job is acknowledged only after the next effect. So a kill at any
# moment repeats one, however busy the host is.
booked = None
while True:
    waiting = [job for job in call("/list/")["jobs"] if job != booked]
    if waiting:
        call("/book/" + waiting[0])
        call(f"/done/{booked}")
        booked = waiting[0]
    else:
        time.sleep(0.05)
