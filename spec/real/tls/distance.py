# SPDX-License-Identifier: MIT
"""Relays ports 7101-7103 to 7201-7203 with a delay: distance.py HOST SECONDS

SECONDS is the round-trip time. A new connection is delayed by one round trip,
to simulate the TCP handshake.
"""
import asyncio
import contextlib
import sys

host, round_trip = sys.argv[1], float(sys.argv[2])


async def copy(reader, writer):
    later = asyncio.get_running_loop().call_later
    with contextlib.suppress(OSError):
        while data := await reader.read(65536):
            later(round_trip / 2, writer.write, data)
    later(round_trip / 2, writer.close)


async def relay(reader, writer):
    port = writer.get_extra_info("sockname")[1] + 100
    await asyncio.sleep(round_trip)
    try:
        answers, requests = await asyncio.open_connection(host, port)
    except OSError:
        return writer.close()
    await asyncio.gather(copy(reader, requests), copy(answers, writer))


async def main():
    servers = [await asyncio.start_server(relay, host, port)
               for port in (7101, 7102, 7103)]
    await asyncio.gather(*(server.serve_forever() for server in servers))


asyncio.run(main())
