# SPDX-License-Identifier: MIT
"""An application for parts_spec.lua, which keeps values in files."""

import os
import select
import socket
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

links = []


class Files(BaseHTTPRequestHandler):
    def answer(self, status, text=""):
        self.wfile.write(f"HTTP/1.0 {status} -\r\n\r\n{text}".encode())

    def do_PUT(self):
        with open(self.path[1:], "wb", buffering=0) as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])))
            if self.path == "/synced":
                os.fsync(file.fileno())
        self.answer(200)

    def do_GET(self):
        name = self.path[1:]
        if name.isupper():
            self.answer(200, os.environ[name])
        elif os.path.exists(name):
            with open(name) as file:
                self.answer(200, file.read())
        else:
            self.answer(404)

    def do_LINK(self):
        address = os.environ[self.path[1:] + "_ADDRESSES"]
        links.append(socket.create_connection(address.split(":")))
        self.answer(200)

    def do_HEAR(self):
        ready = select.select(links[-1:], [], [], float(self.path[1:]))[0]
        self.answer(200, "told" if ready else "silence")


os.chdir(os.environ["APP_DIR"])
ThreadingTCPServer.allow_reuse_address = True
address = os.environ["HOST"], int(os.environ["PORT"])
ThreadingTCPServer(address, Files).serve_forever()
