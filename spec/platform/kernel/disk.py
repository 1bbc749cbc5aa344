# SPDX-License-Identifier: MIT
"""A disk in memory with a volatile write cache, which qemu uses over NBD."""

import mmap
import random
import socket
import struct
import threading
from typing import Callable

SIZE = 320 << 20  # XFS needs 300 MiB
SUPERBLOCKS = 128 << 10  # file systems expect atomic pages below this offset
# Linux 6.1 does not mount an ext4 whose journal has a torn commit block.
EXT4_COMMIT = bytes.fromhex("c03b3998 00000002")
READ, WRITE, FLUSH = 0, 1, 3  # the commands of NBD
EIO = 5


class Disk:
    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.visible = mmap.mmap(-1, SIZE)
        self.durable = mmap.mmap(-1, SIZE)
        self.cache: list[tuple[int, bytes]] = []
        self.has_power = True
        self.fault: Callable[[], None] | None = None
        self.flushes_to_fault = 0
        self.cuts = self.dropped = self.torn = self.failed_flushes = 0

    def plan(self, fault: Callable[[], None]) -> None:
        """Makes one of the next flushes call 'fault', and fail."""
        with self.lock:
            self.fault, self.flushes_to_fault = fault, random.randint(1, 40)

    def fail_flush(self) -> None:
        self.failed_flushes += 1

    def cut_power(self) -> None:
        """Keeps random sectors or pages of each write that was not flushed."""
        with self.lock:
            for offset, data in self.cache:
                share = random.choice([0, 0.5, 0.9, 1])
                unit = random.choice([512, 4096])
                if offset < SUPERBLOCKS or data.startswith(EXT4_COMMIT):
                    unit = 4096
                whole = slice(offset, offset + len(data))
                old = self.durable[whole]
                new = b"".join(
                    (data if random.random() < share else old)[at:at + unit]
                    for at in range(0, len(data), unit))
                self.durable[whole] = self.visible[whole] = new
                if new not in (old, data):
                    self.torn += 1
                elif new != data:
                    self.dropped += 1
            self.cache, self.has_power = [], False
            self.cuts += 1

    def execute(self, command: int, offset: int, data: bytes) -> int:
        """Returns the request's error number, or 0."""
        if not self.has_power:
            return EIO
        if command == WRITE:
            self.cache.append((offset, data))
            self.visible[offset:offset + len(data)] = data
        elif command == FLUSH:
            self.flushes_to_fault -= 1
            if self.fault and self.flushes_to_fault == 0:
                self.fault()
                self.fault = None
                return EIO
            for at, cached in self.cache:
                self.durable[at:at + len(cached)] = cached
            self.cache = []
        return 0

    def serve(self, peer: socket.socket) -> None:
        read = peer.makefile("rb").read
        # The "oldstyle" handshake. Its flags offer FLUSH, and nothing else.
        peer.sendall(
            struct.pack(">8sQQI124x", b"NBDMAGIC", 0x420281861253, SIZE, 5))
        try:
            while True:
                command, tag, offset, size = struct.unpack(">6xHQQI", read(28))
                data = read(size) if command == WRITE else b""
                with self.lock:
                    error = self.execute(command, offset, data)
                    reply = struct.pack(">IIQ", 0x67446698, error, tag)
                    if command == READ and not error:
                        reply += self.visible[offset:offset + size]
                peer.sendall(reply)
        except (OSError, struct.error):  # qemu has ended
            peer.close()
