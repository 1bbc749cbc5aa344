# SPDX-License-Identifier: MIT
"""buffer.py ADDRESS CASE [PID] - sends requests that fill the read buffer of
libmicrohttpd, and prints what became of them."""

import json
import os
import re
import socket
import sys
import time

host, port = sys.argv[1].split(":")


def connect(data):
    stream = socket.create_connection((host, int(port)), timeout=30)
    stream.sendall(data)
    return stream


def post(path, body, headers=b""):
    return (b"POST %s?timeout=30s HTTP/1.1\r\nHost: localhost\r\n"
            b"Content-Type: application/json\r\n%sContent-Length: %d\r\n\r\n%s"
            % (path, headers, len(body), body))


def first_response(data):
    with connect(data) as stream:
        return stream.recv(65536)


def pipelined():
    """Counts the statuses of commands with more and more headers, each of
    which is followed by more requests than the buffer holds."""
    following = post(b"/query", b'["size"]') * 300
    statuses = {}
    for count in range(100, 230, 2):
        command = post(b"/propose", b'["add","n",1]', b"X: a\r\n" * count)
        response = first_response(command + following)
        found = re.match(rb"HTTP/1.1 (\d+)", response)
        status = found[1].decode() if found else "none"
        statuses[status] = statuses.get(status, 0) + 1
    return statuses


def cpu_seconds():
    with open(f"/proc/{sys.argv[3]}/stat") as file:
        fields = file.read().split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def stuck():
    """Returns the member's CPU time in a second, while a chunk extension and
    a trailer are each too long for the buffer."""
    start = (b"GET /health HTTP/1.1\r\nHost: localhost\r\n"
             b"Transfer-Encoding: chunked\r\n\r\n")
    line = b"b" * 40000 + b"\r\n\r\n"
    with connect(start + b"0;a=" + line), connect(start + b"0\r\nX: " + line):
        before = cpu_seconds()
        time.sleep(1)
        return cpu_seconds() - before


print(json.dumps({"pipelined": pipelined, "stuck": stuck}[sys.argv[2]]()))
