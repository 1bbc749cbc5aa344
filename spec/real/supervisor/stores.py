# SPDX-License-Identifier: MIT
"""stores.py HOST PORT DIR STORE: serves "set KEY VALUE" and "get KEY" from an
embedded database. STORE is lmdb, rocksdb, or sqlite-JOURNAL_MODE-SYNCHRONOUS.
"""
import ctypes
import ctypes.util
import socketserver
import sqlite3
import sys
import threading

host, port, folder, store = sys.argv[1:]
SIZE = 3000  # of a stored value, so that a crash can cut its write


def open_sqlite(mode, synchronous):
    db = sqlite3.connect(folder + "/db", isolation_level=None,
                         check_same_thread=False)
    db.execute(f"pragma synchronous = {synchronous}")
    db.execute(f"pragma journal_mode = {mode}")
    db.execute("pragma wal_autocheckpoint = 20")
    db.execute("create table if not exists kv (k primary key, v)")
    assert db.execute("pragma integrity_check").fetchall() == [("ok",)]

    def get(key):
        rows = db.execute("select v from kv where k = ?", [key]).fetchall()
        return rows[0][0] if rows else None
    return get, lambda *pair: db.execute("replace into kv values (?, ?)", pair)


def open_lmdb():
    db = __import__("lmdb").open(folder)

    def get(key):
        with db.begin() as transaction:
            return transaction.get(key)

    def put(key, value):
        with db.begin(write=True) as transaction:
            transaction.put(key, value)
    return get, put


def open_rocksdb():
    library = ctypes.CDLL(ctypes.util.find_library("rocksdb"))
    word = ctypes.c_size_t

    def call(name, *arguments):
        function, error = library["rocksdb_" + name], ctypes.c_char_p()
        function.restype = word
        result = function(*[word(a) if isinstance(a, int) else a
                            for a in arguments], ctypes.byref(error))
        assert not error.value, error.value
        return result
    options, writing, reading = (call(kind + "options_create")
                                 for kind in ("", "write", "read"))
    call("options_set_create_if_missing", options, 1)
    call("options_set_write_buffer_size", options, 65536)  # many new files
    call("writeoptions_set_sync", writing, 1)
    db = call("open", options, folder.encode())

    def get(key):
        size = word()
        found = call("get", db, reading, key, len(key), ctypes.byref(size))
        return ctypes.string_at(found, size.value) if found else None
    return get, lambda k, v: call("put", db, writing, k, len(k), v, len(v))


name, *settings = store.split("-")
get, put = globals()["open_" + name](*settings)
lock = threading.Lock()


def padded(value):
    return ((value + b" ") * SIZE)[:SIZE]


class Store(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            verb, key, *value = line.split()
            with lock:
                if verb == b"set":
                    put(key, padded(value[0]))
                stored = get(key)
            answer = stored.split()[0] if stored else b""
            if stored and stored != padded(answer):
                answer = b"-1"  # less than all that was acknowledged
            self.wfile.write(answer + b"\n")


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((host, int(port)), Store).serve_forever()
