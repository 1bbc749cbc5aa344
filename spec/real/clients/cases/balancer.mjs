// SPDX-License-Identifier: MIT
//
// balancer.mjs FILE HOST: passes each new connection on to the address that
// FILE has at that time, until stdin ends.

import fs from "node:fs";
import net from "node:net";
import { pipeline } from "node:stream";

const [file, own] = process.argv.slice(2);

net.createServer({ noDelay: true }, (socket) => {
  const [host, port] = fs.readFileSync(file, "utf8").split(":");
  const member = net.connect({ host, port, noDelay: true });
  pipeline(socket, member, socket, () => {});
}).listen(7101, own);
process.stdin.resume().on("end", () => process.exit());
