# SPDX-License-Identifier: MIT
"""retry.py STOP_FILE ADDRESS... - adds 1 to a counter until the file exists.

Each command has an idempotency key and is repeated at any member until it is
answered. At the end each writer repeats its first and its last command, which
must return their original results."""

import concurrent.futures
import http.client
import itertools
import json
import os
import sys
import time
import urllib.parse

WRITERS = 4
stop, *addresses = sys.argv[1:]
broken = []  # keys of requests that were sent and got no response


def add(key):
    members = itertools.cycle(addresses)
    address = next(members)
    while os.path.isdir(os.path.dirname(stop)):
        connection = http.client.HTTPConnection(address, timeout=30)
        address = next(members)
        try:
            connection.request("POST", "/propose", '["add","n",1]', {
                "Content-Type": "application/json", "Idempotency-Key": key})
            response = connection.getresponse()
            body = json.load(response)
            if response.status == 200:
                return body["result"]
            assert response.status in (307, 503, 504), body
            if response.status == 307:
                address = urllib.parse.urlsplit(response.headers["Location"])[1]
                continue
        except ConnectionRefusedError:
            pass
        except (OSError, http.client.HTTPException):
            broken.append(key)
        finally:
            connection.close()
        time.sleep(0.005)
    sys.exit("the cluster is gone")


def write(writer):
    results = []
    while not os.path.exists(stop):
        results.append(add(f"{writer}-{len(results)}"))
    for i in {0, len(results) - 1} if results else ():
        assert add(f"{writer}-{i}") == results[i], "another result"
    return results


with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
    results = sorted(sum(pool.map(write, range(WRITERS)), []))
print(json.dumps({"count": len(results), "broken": len(broken),
                  "each_once": results == list(range(1, len(results) + 1))}))
