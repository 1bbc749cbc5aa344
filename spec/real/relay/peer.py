"""A service that tells what its network does. Usage: peer.py HOST PORT

A request is a line with the name of a function below and its arguments.
"""

import hashlib
import os
import socket
import sys
import threading
import time

HOST, PORT = sys.argv[1], int(sys.argv[2])
UDP_PORT, SINK_PORT = 9000, 9001
resets = []


def burst(host, count, size="0"):
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        for number in range(int(count)):
            text = f"{number} {time.monotonic()}".ljust(int(size))
            udp.sendto(text.encode(), (host, UDP_PORT))


def seen():
    """Removes the datagrams that have arrived: NUMBER:MILLISECONDS each."""
    taken = []
    while True:
        try:
            data = inbox.recv(65536, socket.MSG_DONTWAIT)
        except BlockingIOError:
            return " ".join(taken)
        number, sent = data.split()
        taken.append(f"{int(number)}:{(time.monotonic() - float(sent)) * 1e3}")


def stream(host, size):
    """Returns the milliseconds that TCP needs for so many bytes."""
    data, began = os.urandom(int(size)), time.monotonic()
    with socket.create_connection((host, SINK_PORT)) as tcp:
        tcp.sendall(data)
        tcp.shutdown(socket.SHUT_WR)
        assert tcp.makefile("rb").read() == hashlib.sha1(data).digest()
    return (time.monotonic() - began) * 1e3


def hold(host):
    tcp = socket.create_connection((host, SINK_PORT))
    threading.Thread(target=sink, args=(tcp,), daemon=True).start()


def reset_count():
    return len(resets)


def damaged():
    """Returns how many datagrams the kernel has refused."""
    with open("/proc/net/snmp") as file:
        names, values = [row.split() for row in file if row.startswith("Udp:")]
    return values[names.index("InErrors")]


def user():
    return os.getuid()


def sink(tcp):
    with tcp:
        try:
            tcp.sendall(hashlib.sha1(tcp.makefile("rb").read()).digest())
        except ConnectionResetError:
            resets.append(tcp)


def answer(tcp):
    for line in tcp.makefile():
        name, *arguments = line.split()
        tcp.sendall(f"{globals()[name](*arguments)}\n".encode())


def serve(server, handle):
    while True:
        tcp = server.accept()[0]
        threading.Thread(target=handle, args=(tcp,), daemon=True).start()


if HOST.startswith("10."):  # in namespaces, all members can use the same ports
    inbox = socket.socket(type=socket.SOCK_DGRAM)
    inbox.bind(("", UDP_PORT))
    sinks = socket.create_server((HOST, SINK_PORT))
    threading.Thread(target=serve, args=(sinks, sink), daemon=True).start()
serve(socket.create_server((HOST, PORT)), answer)
