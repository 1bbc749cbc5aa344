# SPDX-License-Identifier: MIT
"""signals.py DIR: makes calls under a rain of signals without SA_RESTART, and
prints which of them fail.
"""
import ctypes
import errno
import os
import signal
import socket
import sys

os.chdir(sys.argv[1])
libc = ctypes.CDLL(None, use_errno=True)
file = os.open("a", os.O_WRONLY | os.O_CREAT)
near, far = socket.socketpair()


def send():
    sent = libc.write(near.fileno(), b"x", 1)
    return sent if sent < 0 else len(far.recv(1))


CALLS = {
    "rename": lambda: libc.rename(b"a", b"a"),
    "write": lambda: libc.write(file, b"x", 1),
    "socket": send,
}
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
failed = {name for name in CALLS for _ in range(3000) if CALLS[name]() < 0}
print("failed:", sorted(failed))

_, pipe = os.pipe()
while libc.write(pipe, bytes(4096), 4096) > 0:
    pass
signal.setitimer(signal.ITIMER_REAL, 0)
print("a full pipe:", errno.errorcode[ctypes.get_errno()])
