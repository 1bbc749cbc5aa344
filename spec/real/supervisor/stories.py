# SPDX-License-Identifier: MIT
"""stories.py DIR: changes files in DIR in many ways, one file for each story.

power_spec.lua says what each file holds after a power loss.
"""
import ctypes
import mmap
import os
import sys
import threading

os.chdir(sys.argv[1])
libc = ctypes.CDLL(None, use_errno=True)


def new(name, synced=b"", flags=0):
    fd = os.open(name, os.O_RDWR | os.O_CREAT | flags, 0o644)
    if synced:
        os.write(fd, synced)
        os.fsync(fd)
    return fd


# This comes first, since it makes all earlier writes durable.
fd = new("syncfs")
os.write(fd, b"new")
memory = mmap.mmap(new("mmap_syncfs", b"???"), 3)
memory[:] = b"old"
libc.syncfs(fd)
memory[:] = b"new"

os.write(new("never"), b"new")
new("overwrite", b"old")
os.pwrite(new("overwrite"), b"new", 0)
os.write(new("append", b"o" * 4096, os.O_APPEND), b"new")
new("fsync", b"new")

fd = new("fdatasync", b"old")
os.pwrite(fd, b"new", 0)
os.fdatasync(fd)

os.write(new("other_descriptor"), b"new")
os.fsync(os.open("other_descriptor", os.O_RDONLY))

os.write(new("o_sync", flags=os.O_SYNC), b"new")
os.write(new("o_dsync", flags=os.O_DSYNC), b"new")
os.pwritev(new("rwf_dsync"), [b"n", b"ew"], 0, os.RWF_DSYNC)
os.writev(new("writev", b"o" * 4096), [b"n", b"ew"])

fd = new("vectors", b"o" * 40000)
os.pwritev(fd, [b"n" * 10000, b"n" * 29999], 1)
os.fsync(fd)

fd = new("pwrite_append", b"o" * 40000, os.O_APPEND)
os.pwrite(fd, b"new", 0)  # Linux ignores the offset
os.fsync(fd)

fd = new("noappend", b"o" * 40000, os.O_APPEND)
try:
    os.pwritev(fd, [b"new"], 0, 0x20)  # RWF_NOAPPEND
except OSError:  # before Linux 6.9
    os.write(new("noappend"), b"new")
os.fsync(fd)

page = mmap.mmap(-1, 4096)
page[:] = b"n" * 4096
try:
    os.write(new("o_direct", flags=os.O_DIRECT), page)
except OSError:  # tmpfs before Linux 6.6
    new("o_direct", bytes(page))

fd = new("sync_file_range")
os.write(fd, b"new")
libc.sync_file_range(fd, ctypes.c_long(0), ctypes.c_long(0), 2)

for name in "mmap", "msync", "mmap_fsync":
    fd = new(name, b"old")
    memory = mmap.mmap(fd, 3)
    memory.flush()
    memory[:] = b"new"
    if name == "msync":
        memory.flush()
    elif name == "mmap_fsync":
        os.fsync(fd)

for name, resize in {
    "mmap_grown": lambda: memory.resize(5),
    "mmap_cut": lambda: memory.resize(2),
    "mmap_truncate": lambda: os.truncate(name, 5),
    "mmap_fallocate": lambda: os.posix_fallocate(fd, 0, 5),
    "mmap_grown_synced": lambda: memory.resize(5),
}.items():
    fd = new(name, b"old")
    memory = mmap.mmap(fd, 3)
    resize()
    new(name + ".commit", b"old")  # ext4 writes the last block with the size
    memory[:2] = b"ne"
    if name == "mmap_grown_synced":
        memory.flush()

new("rename", b"old")
os.write(new("rename.tmp"), b"new")
os.rename("rename.tmp", "rename")

fd = new("after_rename.tmp", b"old")
os.rename("after_rename.tmp", "after_rename", src_dir_fd=os.open(".", 0))
os.pwrite(fd, b"new", 0)

memory = mmap.mmap(new("mmap_rename.tmp", b"old"), 3)
os.rename("mmap_rename.tmp", "mmap_rename")
memory[:] = b"new"

new("exchange", b"old")
os.write(new("exchange.tmp"), b"new")
libc.renameat2(-100, b"exchange", -100, b"exchange.tmp", 2)

fd = new("link.tmp", b"old")
os.link("link.tmp", "link")
os.unlink("link.tmp")
os.pwrite(fd, b"new", 0)

os.close(new("replace", b"older"))
fd = new("replace", flags=os.O_TRUNC)
os.write(fd, b"new")
os.close(fd)

fd = new("replace_mapped")
os.ftruncate(fd, 1)
mmap.mmap(fd, 1).flush()
os.write(new("replace_mapped", flags=os.O_TRUNC), b"new")

new("emptied", b"old")
new("emptied", flags=os.O_TRUNC)
os.ftruncate(new("ftruncate", b"older"), 3)

fd = new("regrown", b"older")
os.truncate("regrown", 1)
os.ftruncate(fd, 5)
os.pwrite(fd, b"n", 0)
os.fsync(fd)

fd = new("fallocate")
os.posix_fallocate(fd, 0, 8)
os.write(fd, b"new")

fd = new("hole", b"o" * 65536)
libc.fallocate(fd, 3, ctypes.c_long(0), ctypes.c_long(32768))
os.pwrite(fd, b"n", 65535)
os.fsync(fd)
os.pwrite(fd, b"x", 65535)

source = os.open("fsync", os.O_RDONLY)
os.sendfile(new("sendfile"), source, 0, 3)
fd = new("copy_file_range", b"o" * 40000)
os.copy_file_range(source, fd, 3, 0, 0)
os.fsync(fd)


def append_and_sync(fd):
    for _ in range(25):
        os.write(fd, b"n" * 5000)
        os.fdatasync(fd)


fd = new("threads")
threads = [threading.Thread(target=append_and_sync, args=[fd]) for _ in "1234"]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()

# Enough files to make the supervisor forget the deleted ones.
for number in range(200):
    os.write(new("deleted"), b"new")
    os.unlink("deleted")

# On ext4 this commits the journal, with all names and sizes.
os.mkdir("last")
os.fsync(os.open(".", os.O_RDONLY))
