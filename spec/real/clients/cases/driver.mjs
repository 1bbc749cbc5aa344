// SPDX-License-Identifier: MIT
//
// Runs the orders of drivers.lua with the client for JavaScript.

import { createInterface } from "node:readline";
import { Client } from "./luaraft_client.mjs";

let client, followed;

async function run(order) {
  const { propose, key, query, read, follow, next, to, tls, timeout } = order;
  if (follow) {
    followed = client.follow(follow)[Symbol.asyncIterator]();
    follow.length = 0; // the client must have a copy
  }
  if (follow || next) {
    const { value } = await followed.next();
    return value === null ? "nothing" : value;
  }
  if (propose) return client.propose(propose, { key });
  if (query) return client.query(query, { read });
  await client?.close();
  try {
    client = new Client(to, { tls, timeout: timeout * 1000 });
  } catch (error) {
    throw Object.assign(error, { code: "denied" });
  }
  return true;
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await run(JSON.parse(line)).then(
    (result) => [result], (error) => [error.code, error.message])));
}
