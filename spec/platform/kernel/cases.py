# SPDX-License-Identifier: MIT
"""The cases of scripts/platforms/kernel. Each one gets a new guest.

A case fails unless its fault has happened. It returns the evidence as text.
"""

import signal
import sys
from contextlib import closing
from pathlib import Path

from guest import Guest
from member import Member, wait

CUTS, CUTS_MAX, FAILED_FLUSHES = 30, 100, 2
HAS_SOCKET = "test -S /mnt/data/admin.sock"


def survive_cut(guest: Guest, member: Member) -> None:
    member.write(20)
    guest.disk.plan(guest.disk.cut_power)
    member.write_until("the power cut", lambda: not guest.disk.has_power)
    member.restart()
    member.verify()


def control(guest: Guest, member: Member) -> str:
    member.init()
    member.start("LD_PRELOAD=libeatmydata.so")
    guest.run("sync")
    member.write(20)
    guest.disk.cut_power()
    member.restart()
    lost = member.count_lost()
    assert lost > 0, "expected a member without syncs to lose writes"
    return f"lost {lost} without syncs"


def cut(guest: Guest, member: Member) -> str:
    # Small limits make cuts hit new segments, snapshots and compactions.
    member.init("512KiB", snapshot_bytes="256KiB", retained_entries=32)
    member.start()
    disk = guest.disk
    while disk.cuts < CUTS or not (disk.dropped and disk.torn):
        assert disk.cuts < CUTS_MAX, "expected dropped and torn writes"
        survive_cut(guest, member)
    assert wait("the status", member.status)["snapshot_index"], "no snapshot"
    return f"{disk.cuts} cuts dropped {disk.dropped} and tore {disk.torn}"


def flush(guest: Guest, member: Member) -> str:
    member.init()
    member.start()
    remounts = 0
    for count in range(1, FAILED_FLUSHES + 1):
        member.write(20)
        guest.disk.plan(guest.disk.fail_flush)
        most = sum(member.acknowledged) + 400  # far more than 40 flushes hold
        member.write_until("the member's exit", lambda: not member.is_running()
                           or sum(member.acknowledged) > most)
        assert not member.is_running(), "the member ignored a failed flush"
        reason = guest.run("tail -n 1 /log")
        assert guest.disk.failed_flushes == count, reason
        assert reason.endswith("(io)"), reason
        # Keep the mount, as a service manager does, unless its journal failed.
        if not guest.attempt("mkdir /mnt/probe && rmdir /mnt/probe")[0]:
            guest.remount()
            remounts += 1
        member.start()
        member.verify()
        survive_cut(guest, member)
    return f"{count} failed flushes stopped the member, {remounts} the mount"


def full(guest: Guest, member: Member) -> str:
    member.init("512KiB")
    member.start()
    member.write(20)
    guest.fill()
    member.write_until("disk_full", lambda: member.status().get("disk_full"))
    member.kill()
    member.start()
    guest.disk.cut_power()
    member.kill()
    guest.remount()
    guest.fill()  # recovery may have freed blocks
    member.start()
    member.write_until("disk_full", lambda: member.status().get("disk_full"))
    had_socket = guest.attempt(HAS_SOCKET)[0]
    if guest.file_system == "xfs":
        assert not had_socket, "expected a full XFS to refuse admin.sock"
        guest.run("grep 'cannot create admin.sock' /log")
    guest.run("rm /mnt/filler* && sync")
    wait("admin.sock", lambda: guest.attempt(HAS_SOCKET)[0])
    guest.run("lua5.4 /luaraft members --dir /mnt/data --timeout 60s")
    member.verify()
    survive_cut(guest, member)
    return f"restarted while full, {'with' if had_socket else 'no'} admin.sock"


CASES = {"control": control, "cut": cut, "flush": flush, "full": full}


def passes(work: Path, file_system: str, case: str) -> bool:
    log = work / f"{file_system}-{case}.log"
    try:
        with closing(Guest(work, log, file_system)) as guest:
            guest.format()
            member = Member(guest)
            try:
                evidence = CASES[case](guest, member)
            finally:
                guest.attempt("tail -n 200 /log > /dev/ttyS0")
    except (AssertionError, OSError) as error:
        print(f"FAILED {file_system} {case}: {error}; see {log}")
        return False
    print(f"ok {file_system} {case}:",
          f"{sum(member.acknowledged)} writes acknowledged; {evidence}")
    return True


def chosen(*names: str) -> list[str]:
    return [name for name in names if name in sys.argv[2:]] or list(names)


signal.signal(signal.SIGINT, signal.SIG_DFL)
results = [passes(Path(sys.argv[1]), file_system, case)
           for file_system in chosen("ext4", "xfs", "btrfs")
           for case in chosen(*CASES)]
print(f"specs: {results.count(True)} passed, {results.count(False)} failed")
sys.exit(not all(results))
