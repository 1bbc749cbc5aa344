# SPDX-License-Identifier: MIT
"""witness.py HOST PORT DIR: a service that tells what it sees of its disk and
its clock. A request is a line with a Python expression; the answer is a line
with its value, or with the name of its errno.
"""
import ctypes
import errno
import os
import socketserver
import sys
import threading
import time

os.chdir(sys.argv[3])
log = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
libc = ctypes.CDLL(None)
libc.time.restype = ctypes.c_long


def seconds(action, *arguments):
    began = time.monotonic()
    action(*arguments)
    return time.monotonic() - began


def timeofday():
    found = (ctypes.c_long * 2)()
    libc.gettimeofday(found, None)
    return found[0]


def deadline(after):
    nanoseconds = time.time_ns() + int(after * 1e9)
    return (ctypes.c_long * 2)(*divmod(nanoseconds, 10**9))


def wait_on_semaphore(after):
    semaphore = (ctypes.c_long * 4)()
    libc.sem_init(semaphore, 0, 0)
    libc.sem_timedwait(semaphore, deadline(after))


def sleep_until(after):
    libc.clock_nanosleep(time.CLOCK_REALTIME, 1, deadline(after), None)


ended = []


def begin(action, *arguments):
    def run():
        action(*arguments)
        ended.append(action)
    threading.Thread(target=run, daemon=True).start()


class Witness(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            try:
                answer = eval(line)
            except OSError as error:
                answer = errno.errorcode[error.errno]
            self.wfile.write(f"{answer}\n".encode())


socketserver.ThreadingTCPServer.allow_reuse_address = True
address = sys.argv[1], int(sys.argv[2])
socketserver.ThreadingTCPServer(address, Witness).serve_forever()
