// SPDX-License-Identifier: MIT
//
// balancer.mjs ADDRESS HOST: listens on HOST, and passes each connection on to
// ADDRESS, until stdin ends.

import net from "node:net";
import { pipeline } from "node:stream";

const [address, own] = process.argv.slice(2);

net.createServer({ noDelay: true }, (socket) => {
  const [host, port] = address.split(":");
  const member = net.connect({ host, port, noDelay: true });
  pipeline(socket, member, socket, () => {});
}).listen(7101, own);
process.stdin.resume().on("end", () => process.exit());
