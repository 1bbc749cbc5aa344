# SPDX-License-Identifier: MIT
"""waiting.py ADDRESS - resets 20 connections that have a pending command.
Then sends two commands on each of 300 connections, and counts the results."""

import json
import re
import socket
import struct
import sys

POST = (b"POST /propose?timeout=1min HTTP/1.1\r\nHost: localhost\r\n"
        b"Content-Type: application/json\r\nContent-Length: 13\r\n\r\n")


def connect():
    return socket.create_connection(tuple(sys.argv[1].split(":")), timeout=60)


streams = [connect() for _ in range(300)]
for _ in range(20):
    with connect() as stream:
        stream.sendall(2 * (POST + b'["add","x",1]'))
        stream.recv(1)  # now the second command waits
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                          struct.pack("ii", 1, 0))
for stream in streams:
    stream.sendall(2 * (POST + b'["add","w",1]'))
    stream.shutdown(socket.SHUT_WR)
text = "".join(stream.makefile().read() for stream in streams)
results = set(map(int, re.findall(r'"result":(\d+)', text)))
print(json.dumps({"distinct": len(results), "greatest": max(results)}))
