// SPDX-License-Identifier: MIT
//
// front.mjs FOLDER HOST MEMBER_HOST: adds TLS to a member that has none, until
// stdin ends. Unlike a member, it shows whatever certificate FOLDER has.

import fs from "node:fs";
import net from "node:net";
import { pipeline } from "node:stream";
import { TLSSocket } from "node:tls";

const [folder, host, member] = process.argv.slice(2);

net.createServer({ noDelay: true }, (socket) => {
  const secure = new TLSSocket(socket, { isServer: true,
    cert: fs.readFileSync(`${folder}/tls.crt`),
    key: fs.readFileSync(`${folder}/tls.key`) });
  pipeline(secure, net.connect(7101, member), secure, () => {});
}).listen(7101, host);
process.stdin.resume().on("end", () => process.exit());
