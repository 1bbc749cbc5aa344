// SPDX-License-Identifier: MIT
//
// chains.mjs FOLDER...: for chains_spec.lua. Serves with each folder's
// member.crt, calls with its tls.crt, and prints the outcome.

import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import nodeTls from "node:tls";
import { Client } from "../../../../bindings/javascript/luaraft_client.mjs";

// Bun ignores a certificate that is marked as trusted.
const { createSecureContext } = nodeTls;
const likeBun = (given) => createSecureContext({ ...given,
  ca: given.ca?.filter((pem) => !pem.includes("TRUSTED CERTIFICATE")) });

for (const tls of process.argv.slice(2)) {
  nodeTls.createSecureContext =
    tls.endsWith("_on_bun") ? likeBun : createSecureContext;
  const [cert, key] = ["crt", "key"]
    .map((ending) => fs.readFileSync(`${tls}/member.${ending}`));
  const server = https.createServer({ cert, key },
    (_, response) => response.end('{"result":"trusted"}'));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = new Client(`127.0.0.1:${server.address().port}`,
    { tls, timeout: 300000 });
  console.log(await client.query([]).catch(({ code }) => code));
  await client.close();
  server.close();
}
