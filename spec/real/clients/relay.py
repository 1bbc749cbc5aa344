# SPDX-License-Identifier: MIT
"""relay.py HOST:PORT,...: stands before each member, and prints its addresses.

It loses every seventh answer, and ends when its standard output is closed. Some
names get more:

late   each attempt's answer is delayed by a second, and no renewal passes
mute   the first answer to each command with a key is withheld
turn   answers to attempts with a ticket are lost
void   all answers are lost
eager  the question "holder" does not wait, and says "free" after 40 answers
"""

import http.client
import http.server
import itertools
import select
import sys
import threading
import time

answers, questions, muted = itertools.count(1), itertools.count(1), set()


class Relay(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        pass  # a client only wants to keep its connection

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        is_late = b'"late"' in body
        is_void = b'"void"' in body or (
            b'"turn"' in body and not body.endswith(b"null]"))
        if is_late and (b'"renew"' in body or b'"holder"' in body):
            return
        member = http.client.HTTPConnection(self.server.member)
        is_eager = b'"eager"' in body and b'"holder"' in body
        member.request("POST", "/query" if is_eager else self.path, body,
                       dict(self.headers))
        response = member.getresponse()
        text = response.read()
        member.close()
        if is_eager and next(questions) > 40:
            text = b'{"result":{"token":0}}'
        if (b'"mute' in body and "Idempotency-Key" in self.headers
                and body not in muted):
            muted.add(body)
            time.sleep(60)
        if response.status == 200:
            if is_late and b'"acquire"' in body:
                time.sleep(1)
            elif is_void or next(answers) % 7 == 0:
                return
        self.send_response_only(response.status)
        if response.status == 307:
            leader = response.getheader("Location").split("/")[2]
            self.send_header("Location", f"http://{relays[leader]}{self.path}")
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text)


relays = {}
for address in sys.argv[1].split(","):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
    server.member, server.handle_error = address, lambda *_: None
    relays[address] = f"127.0.0.1:{server.server_port}"
    threading.Thread(target=server.serve_forever, daemon=True).start()
print(",".join(relays.values()), flush=True)
poll = select.poll()
poll.register(sys.stdout, select.POLLERR)
poll.poll()
