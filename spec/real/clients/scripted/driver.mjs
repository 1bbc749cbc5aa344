// SPDX-License-Identifier: MIT
//
// driver.mjs ADDRESS TIMEOUT [batch]: runs the orders of cases.py.

import { createInterface } from "node:readline";
import { Client } from "../../../../bindings/javascript/luaraft_client.mjs";

const client = new Client(process.argv[2],
  { timeout: process.argv[3] * 1000,
    ...process.argv[4] !== "batch" && { batch: false } });
const started = [];

function describe(error) {
  if (error.name === "AbortError") return "cancelled";
  if (process.env.SPEC_MESSAGES) {
    return `${error.name} ${error.code}: ${error.message}`;
  }
  return process.env.SPEC_CLASSES ? `${error.name} ${error.code}` : error.code;
}

for await (const line of createInterface({ input: process.stdin })) {
  for (const order of JSON.parse(line)) {
    if (order === "cancel") {
      started.at(-1).abort();
    } else if (typeof order === "number") {
      started[order].abort();
    } else {
      const [method, values, options] = order;
      const latest = new AbortController();
      started.push(latest);
      client[method](...values, { ...options, signal: latest.signal })
        .then((result) => typeof result === "string" ? result : "ok", describe)
        .then(console.log);
    }
  }
}
