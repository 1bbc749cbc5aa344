# SPDX-License-Identifier: MIT
"""An application for apps_spec.lua, which says what it sees."""

import json
import os
import socket
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer


def reaches_store(timeout):
    host, port = os.environ["STORE_ADDRESSES"].split(",")[0].split(":")
    try:
        socket.create_connection((host, int(port)), timeout).close()
    except OSError:
        return False
    return True


class Echo(BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = {"env": dict(os.environ), "pid": os.getpid(),
                  "body": body.decode(), "headers": dict(self.headers)}
        status = 200
        if self.path == "/exit":
            print("goodbye")
            os._exit(3)
        elif self.path.startswith("/store/"):
            answer = reaches_store(float(self.path[7:]))
        elif self.path.startswith("/status/"):
            status = int(self.path[8:])
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    do_POST = do_GET


ThreadingTCPServer.allow_reuse_address = True
address = os.environ["HOST"], int(os.environ["PORT"])
ThreadingTCPServer(address, Echo).serve_forever()
