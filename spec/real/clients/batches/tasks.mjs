// SPDX-License-Identifier: MIT
//
// tasks.mjs: makes concurrent calls until the key "stop" is set.

import assert from "node:assert/strict";
import { Client } from "./luaraft_client.mjs";

const client = new Client(undefined, { timeout: 60000 });
const VALUES = [Buffer.from([255, 10]), 2n ** 62n, "é\n", "x".repeat(3000),
  { a: [1.5] }];

async function work(name, value) {
  const key = `"é\\ ${name}😀`;
  const first = await client.propose(["put", name, 0], { key });
  await assert.rejects(client.propose(["put", name, 1], { key }),
    { name: "Failed", code: "conflict" });
  await client.propose(["set", name, value]);
  assert.deepEqual((await client.query(["get", name])).value, value);
  for (let count = 2; !(await client.query(["get", "stop"])).value; count++) {
    await client.propose(["put", name, count]);
    assert.equal((await client.query(["counts", name])).free, count);
  }
  return { name, key, first };
}

for (const { name, key, first } of await Promise.all(
  Array.from({ length: 80 }, (_, i) => work(`q${i}`, VALUES[i % 5])))) {
  assert.equal(await client.propose(["put", name, 0], { key }), first);
}
