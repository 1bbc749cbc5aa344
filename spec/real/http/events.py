# SPDX-License-Identifier: MIT
"""events.py CASE ADDRESS [PID] - clients of /events that curl cannot play.

Prints what the client has seen, as JSON."""

import http.client
import json
import os
import signal
import socket
import sys
import time

case, address = sys.argv[1:3]


def call(path, value):
    connection = http.client.HTTPConnection(address, timeout=60)
    connection.request("POST", path + "timeout=1min", json.dumps(value),
                       {"Content-Type": "application/json"})
    return json.load(connection.getresponse())["result"]


def put(key, value):
    call("/propose?", ["set", key, value])


def stream(query="", headers={}, buffer=None):
    connection = http.client.HTTPConnection(address, timeout=60)
    if buffer:
        host, port = address.rsplit(":", 1)
        connection.sock = socket.socket()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        connection.sock.settimeout(60)
        connection.sock.connect((host, int(port)))
    connection.request("GET", "/events?timeout=1min&topic=changes" + query,
                       headers=headers)
    return connection.getresponse()


def block(response):
    """Returns the fields up to the next empty line; {} at the end."""
    fields = {}
    while line := response.readline().decode().rstrip("\n"):
        name, _, value = line.partition(":")
        fields[name] = json.loads(value) if name == "data" else value.strip()
    return fields


def event(response):
    while (fields := block(response)) and "data" not in fields:
        pass
    return fields


def follow():
    first = stream("&prefix=a%2F")
    start = block(first)["id"]
    for key, value in ("a/1", "é\n\ndata: x"), ("b", 0), ("a/2", "y" * 200000):
        put(key, value)
    one, two = event(first), event(first)
    assert one["id"] == one["data"]["position"]
    again = stream("&after=" + start, {"Last-Event-ID": one["id"]})
    return [first.headers["Content-Type"], one["data"]["value"]["value"],
            len(two["data"]["value"]["value"]),
            [event(again)["data"]["value"]["key"] for _ in range(2)]]


def crowd():
    streams = [stream() for _ in range(100)]
    for number in range(3):
        put("crowd", number)
    return sorted({str([event(one)["data"]["value"]["value"] for _ in range(3)])
                   for one in streams})


def slow():
    """Reads only when the kernel's buffers are full and events are dropped."""
    response, numbers = stream(buffer=4096), []
    for number in range(24):
        put("slow", [number, "\1" * 100000])
    while "event" not in (last := event(response)):
        numbers.append(last["data"]["value"]["value"][0])
    return [numbers == list(range(len(numbers))), last["event"],
            last["data"]["message"].split(":")[0], block(response) == {}]


def stalled():
    """Both have more data than they accept, but less than the member's socket
    holds. One reads slowly. Returns how many streams remain."""
    def count():
        connection = http.client.HTTPConnection(address, timeout=60)
        connection.request("GET", "/status?timeout=1min")
        return json.load(connection.getresponse()).get("waiting_reads", 0)

    signal.alarm(60)
    streams = [stream(buffer=4096), stream(buffer=4096)]
    reading = streams[1]  # the other stays open, and reads nothing
    put("stalled", "x" * 40000)
    while count() < 2:
        time.sleep(0.01)
    left = 40  # reads after the first stream has gone
    while left > 0:
        put("stalled", "x" * 2000)
        reading.read(2000)
        time.sleep(0.05)
        left -= left < 40 or max(count() for _ in range(5)) < 2
    return max(count() for _ in range(5))


def stop():
    response = stream()
    block(response)
    os.kill(int(sys.argv[3]), signal.SIGTERM)
    return [event(response)["event"], block(response) == {}]


def stopping():
    """Asks for events while a command that never ends delays the stop."""
    early, writer = (http.client.HTTPConnection(address, timeout=60)
                     for _ in range(2))

    def is_applying():
        early.request("GET", "/status?timeout=1min")
        status = json.load(early.getresponse())
        return status["commit"] > status["applied"]

    def is_listening():
        with socket.socket() as probe:
            host, port = address.rsplit(":", 1)
            return probe.connect_ex((host, int(port))) == 0

    signal.alarm(60)
    writer.request("POST", "/propose?timeout=1min", "1",
                   {"Content-Type": "application/json"})
    for _ in range(3):
        time.sleep(0.05)
        while not is_applying():
            time.sleep(0.01)
    os.kill(int(sys.argv[3]), signal.SIGTERM)
    while is_listening():
        time.sleep(0.01)
    early.request("GET", "/events?topic=t", headers={"Last-Event-ID": "7-7"})
    response = early.getresponse()
    last = block(response)
    return [response.status, last["id"], last["event"], last["data"]["error"]]


print(json.dumps({"follow": follow, "crowd": crowd, "slow": slow,
                  "stalled": stalled, "stop": stop,
                  "stopping": stopping}[case]()))
