# SPDX-License-Identifier: MIT
"""A virtual machine with one disk, and a shell (see the file init)."""

import socket
import subprocess
import threading
from pathlib import Path

from disk import Disk

PATIENCE = 300  # seconds for any one step, even on a busy host


class Guest:
    def __init__(self, work: Path, log: Path, file_system: str) -> None:
        self.file_system, self.disk = file_system, Disk()
        self.shell, serial = socket.socketpair()
        self.shell.settimeout(PATIENCE)
        self.lines = self.shell.makefile(errors="replace")
        server, nbd = socket.socketpair()
        threading.Thread(
            target=self.disk.serve, args=[server], daemon=True).start()
        # With setpriv, qemu ends even if this process is killed.
        command = f"""setpriv --pdeathsig KILL qemu-system-x86_64
            -cpu Westmere -m 1024 -nodefaults -display none -no-reboot
            -chardev socket,id=shell,fd={serial.fileno()}
            -serial stdio -serial chardev:shell
            -nic user,model=virtio,restrict=on,hostfwd=tcp:127.0.0.1:7101-:7101
            -blockdev nbd,node-name=nbd,server.type=fd,server.str={nbd.fileno()}
            -device virtio-blk,drive=nbd,write-cache=on,werror=report"""
        with serial, nbd, log.open("w") as console:
            self.qemu = subprocess.Popen([
                *command.split(), "-initrd", work / "initrd",
                "-kernel", *work.glob("root/boot/vmlinuz-*"), "-append",
                "console=ttyS0 loglevel=5 panic=-1 mitigations=off norandmaps"
                " tsc=reliable no_timer_check cryptomgr.notests",
            ], stdin=subprocess.DEVNULL, stdout=console,
                pass_fds=[serial.fileno(), nbd.fileno()])

    def close(self) -> None:
        self.qemu.kill()
        self.qemu.wait()

    def read_result(self) -> tuple[bool, str]:
        output = ""
        for line in self.lines:
            if line.startswith("@status "):
                return line == "@status 0\n", output.strip()
            output += line
        raise ConnectionError(f"the guest has ended: {output}")

    def attempt(self, command: str) -> tuple[bool, str]:
        """Returns whether a command of one line succeeded, and its output."""
        self.shell.sendall(command.encode() + b"\n")
        return self.read_result()

    def run(self, command: str) -> str:
        ok, output = self.attempt(command)
        assert ok, f"{command}: {output}"
        return output

    def format(self) -> None:
        self.read_result()  # the shell's first prompt
        options = "-b 4096" if self.file_system == "ext4" else ""
        self.run(f"mkfs.{self.file_system} -q {options} /dev/vda")
        self.mount()

    def mount(self) -> None:
        self.run(f"mount -t {self.file_system} /dev/vda /mnt")
        self.run(f"grep '^/dev/vda /mnt {self.file_system} rw' /proc/mounts")

    def remount(self) -> None:
        """Empties the kernel's caches, and only then restores the power."""
        self.run("umount /mnt && blockdev --flushbufs /dev/vda")
        self.disk.has_power = True
        self.mount()

    def fill(self) -> None:
        for size in "64M", "8M", "1M", "64K", "4K":
            output = self.run(
                f"while fallocate -l {size} /mnt/filler$((fillers += 1));"
                " do :; done; sync")
            assert "No space left on device" in output, output
