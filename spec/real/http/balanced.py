# SPDX-License-Identifier: MIT
"""Sends commands through a balancer, and kills the leader amid them. Prints the
status of each command, by the key that it increments. No command is repeated.

  balanced.py HOST:PORT TLS_DIRECTORY PREFIX LEADER_PID"""

import http.client
import itertools
import json
import os
import signal
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor

address, tls, prefix, leader = sys.argv[1:]
context = ssl.create_default_context(cafile=f"{tls}/ca.crt")
context.load_cert_chain(f"{tls}/client-spec.crt", f"{tls}/client-spec.key")
statuses: dict[str, str] = {}
ends = time.monotonic() + 120


def add(connection: http.client.HTTPSConnection, key: str) -> str:
    try:
        connection.request("POST", "/propose", json.dumps(["add", key, 1]),
                           {"Content-Type": "application/json"})
        response = connection.getresponse()
        response.read()
        return str(response.status)
    except (OSError, http.client.HTTPException):
        connection.close()
        return "lost"


def write(writer: int) -> None:
    """Ends after 20 acknowledged commands. Writer 0 kills after 10."""
    connection = http.client.HTTPSConnection(address, context=context)
    acknowledged = 0
    for number in itertools.count():
        key = f"{prefix}-{writer}-{number}"
        statuses[key] = add(connection, key)
        if statuses[key] == "200":
            acknowledged += 1
            if (writer, acknowledged) == (0, 10):
                os.kill(int(leader), signal.SIGKILL)
        else:
            time.sleep(0.05)
        if acknowledged == 20 or time.monotonic() > ends:
            return
        if number % 4 == 3:
            connection.close()  # the next one reaches another member


with ThreadPoolExecutor(3) as pool:
    list(pool.map(write, range(3)))
print(json.dumps(statuses))
