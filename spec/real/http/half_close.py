# SPDX-License-Identifier: MIT
"""half_close.py ADDRESS STEM SIZE - sends a command of about SIZE bytes over
TLS, and close_notify with it. Prints the body of the response. The member must
then close the connection. STEM names the client's certificate and key."""

import contextlib
import socket
import ssl
import sys

host, port = sys.argv[1].split(":")
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
context.load_cert_chain(sys.argv[2] + ".crt", sys.argv[2] + ".key")
incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
session = context.wrap_bio(incoming, outgoing)
stream = socket.create_connection((host, int(port)), timeout=60)

while True:
    with contextlib.suppress(ssl.SSLWantReadError):
        session.do_handshake()
        break
    stream.sendall(outgoing.read())
    incoming.write(stream.recv(65536) or sys.exit("the handshake has failed"))

body = '["add","half",1]' + " " * int(sys.argv[3])
session.write(("POST /propose?timeout=1min HTTP/1.1\r\nHost: localhost\r\n"
               "Content-Type: application/json\r\n"
               f"Content-Length: {len(body)}\r\n\r\n{body}").encode())
with contextlib.suppress(ssl.SSLWantReadError):
    session.unwrap()
stream.sendall(outgoing.read())
stream.shutdown(socket.SHUT_WR)

incoming.write(stream.makefile("rb").read())
print(session.read(65536).decode().partition("\r\n\r\n")[2])
