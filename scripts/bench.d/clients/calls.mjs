// SPDX-License-Identifier: MIT
// calls.mjs KIND ADDRESS TLS - a load generator for ../clients.lua.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { Client } from "../../../bindings/javascript/luaraft_client.mjs";

const [kind, address, tls] = process.argv.slice(2);

function connect() {
  if (kind !== "etcd") {
    const client = new Client(address, { tls, batch: kind === "batch" });
    return {
      book: (seat) => client.propose(["book", seat, seat]),
      release: (seat) => client.propose(["release", seat]),
      owner: (seat) => client.query(["owner", seat]),
    };
  }
  const { Etcd3 } = createRequire(`${process.cwd()}/build/bench/`)("etcd3");
  const client = new Etcd3({
    hosts: `https://${address}`,
    grpcOptions: { "grpc.ssl_target_name_override": "localhost" },
    credentials: {
      rootCertificate: readFileSync(`${tls}/ca.crt`),
      certChain: readFileSync(`${tls}/client-app.crt`),
      privateKey: readFileSync(`${tls}/client-app.key`),
    },
  });
  const put = (seat) => client.put(seat).value(seat).exec();
  return { book: put, release: put, owner: (seat) => client.get(seat).exec() };
}

const calls = connect();
for await (const line of createInterface({ input: process.stdin })) {
  const [callers, seconds, ...names] = line.split(" ");
  const began = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: Number(callers) }, async (_, seat) => {
    while (performance.now() < began + seconds * 1000) {
      for (const name of names) await calls[name](`A${seat}`);
      count += names.length;
    }
  }));
  console.log(count / (performance.now() - began) * 1000);
}
