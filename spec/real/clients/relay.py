# SPDX-License-Identifier: MIT
"""relay.py HOST:PORT,...: stands before each member, and prints its addresses.

It loses every seventh answer. For the lock "late" it delays each attempt's
answer by a second, and passes no renewal on. It loses all answers for the key
"void". It ends when its standard output is closed.
"""

import http.client
import http.server
import itertools
import select
import sys
import threading
import time

answers = itertools.count(1)


class Relay(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        is_late = b'"late"' in body
        if is_late and (b'"renew"' in body or b'"holder"' in body):
            return
        member = http.client.HTTPConnection(self.server.member)
        member.request("POST", self.path, body, dict(self.headers))
        response = member.getresponse()
        text = response.read()
        member.close()
        if response.status == 200:
            if is_late and b'"acquire"' in body:
                time.sleep(1)
            elif b'"void"' in body or next(answers) % 7 == 0:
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
