# SPDX-License-Identifier: MIT
"""shuffle.py DIR: changes many files in DIR at random, and syncs each of them.

DIR.synced gets what each file held then. A last write, which is not synced,
appends "!" to it.
"""
import ctypes
import mmap
import os
import random
import shutil
import sys

FILES, STEPS, SIZE = 150, 12, 70000

os.mkdir(sys.argv[1] + ".synced")
os.chdir(sys.argv[1])
libc = ctypes.CDLL(None)
long = ctypes.c_long

for number in range(FILES):
    draw, name = random.Random(number), str(number)
    fd, memory = os.open(name, os.O_RDWR | os.O_CREAT, 0o644), None
    for _ in range(STEPS):
        at, size = draw.randrange(SIZE), os.fstat(fd).st_size
        data = bytes([draw.randrange(1, 256)]) * draw.randrange(1, SIZE // 3)
        step = draw.randrange(14)
        if step < 3:
            os.fsync(fd)
        elif step == 3:
            os.pwrite(fd, data, at)
        elif step == 4:
            os.lseek(fd, at, os.SEEK_SET)
            os.writev(fd, [data, data])
        elif step == 5:
            with open(name, "ab") as file:
                file.write(data)
        elif step == 6:
            os.close(os.open(name, os.O_WRONLY | os.O_TRUNC))
        elif step == 7:
            os.truncate(draw.choice([fd, name]), at)
        elif step == 8:  # allocates, or punches a hole
            libc.fallocate(fd, draw.choice([0, 3]), long(at), long(len(data)))
        elif step == 9:
            os.rename(name, "other")
            os.rename("other", name)
        elif step == 10 and size > 0 and number % 3 == 0:
            memory = mmap.mmap(fd, size)
        elif step == 11 and memory and size > 0:
            memory[at % min(size, len(memory))] = data[0]
        elif step == 12 and number > 0:
            with open(str(number - 1), "rb") as file:
                os.copy_file_range(file.fileno(), fd, len(data), 0, at)
        elif step == 13:
            os.pwrite(fd, data[:1], at % max(size, 1))
    os.fsync(fd)
    shutil.copy(name, f"{sys.argv[1]}.synced/{name}")
    os.pwrite(fd, b"!", os.fstat(fd).st_size)
    os.close(fd)
