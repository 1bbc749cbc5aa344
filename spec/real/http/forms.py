# SPDX-License-Identifier: MIT
"""forms.py ADDRESS REQUEST... - sends each request as it is written, with | for
the end of a line and ~ for a zero byte, and prints the statuses of the
responses to it. The member must close the connection."""

import json
import re
import socket
import sys

host, port = sys.argv[1].split(":")


def statuses(request):
    with socket.create_connection((host, int(port)), timeout=60) as stream:
        stream.sendall(request.replace("|", "\r\n").replace("~", "\0").encode())
        text = stream.makefile("rb").read().decode()
    return " ".join(re.findall(r"^HTTP/1.1 (\d+)", text, re.MULTILINE))


print(json.dumps({request: statuses(request) for request in sys.argv[2:]}))
