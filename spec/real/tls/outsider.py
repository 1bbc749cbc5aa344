# SPDX-License-Identifier: MIT
"""A client that shares no code with luaraft: outsider.py HOST:PORT JSON

JSON is a list of attempts. Prints a list of what each of them received.

  crt     the client's certificate; the authority is ./ca.crt
  plain   no TLS
  send    bytes in hexadecimal; default: a request for the status
  repeat  send them this many times
  source  the address to connect from
  stall   open this many connections that never finish a handshake

With --hold, connections stay open until the standard input ends.
"""
import json
import resource
import socket
import ssl
import sys
import msgpack

host, port = sys.argv[1].split(":")
held = []


def connect(attempt):
    source = (attempt.get("source", "127.0.0.1"), 0)
    return socket.create_connection((host, port), 60, source)


def client_hello():
    out = ssl.MemoryBIO()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    session = context.wrap_bio(ssl.MemoryBIO(), out, server_hostname=host)
    try:
        session.do_handshake()
    except ssl.SSLWantReadError:
        return out.read()


def stall(attempt):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    hello = client_hello()
    announces_much = bytes.fromhex("16030100040101ffff")
    for i in range(attempt["stall"]):
        held.append(connect(attempt))
        try:
            held[-1].sendall([hello, b"", hello[:1], announces_much][i % 4])
        except ConnectionError:
            pass
    return "stalled"


def ask(attempt):
    member = connect(attempt)
    if not attempt.get("plain"):
        context = ssl.create_default_context(cafile="ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        if "crt" in attempt:
            context.load_cert_chain(attempt["crt"], attempt["crt"][:-3] + "key")
        member = context.wrap_socket(member, server_hostname=host)
    status = msgpack.packb([0, 1, "status", []]).hex()
    with member:
        try:
            member.sendall(bytes.fromhex(attempt.get("send", status))
                           * attempt.get("repeat", 1))
        except OSError:
            pass  # an alert may still wait to be read
        return str(next(msgpack.Unpacker(member.makefile("rb", 0))))


def run(attempt):
    try:
        return stall(attempt) if "stall" in attempt else ask(attempt)
    except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError,
            ssl.SSLSyscallError, StopIteration):
        return "closed"
    except ssl.SSLError as error:
        return error.reason if "ALERT" in error.reason else "closed"


print(json.dumps([run(one) for one in json.loads(sys.argv[2])]), flush=True)
if "--hold" in sys.argv:
    sys.stdin.read()
