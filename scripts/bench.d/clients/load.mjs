// SPDX-License-Identifier: MIT
//
// load.mjs KIND LEADER COUNT AT_ONCE - prints the seconds that the calls of
// clients.lua take. load.py is the same in Python.

import assert from "node:assert";
import { randomUUID } from "node:crypto";
import http from "node:http";

import { Client } from "../../../bindings/javascript/luaraft_client.mjs";

const JOB = "x".repeat(100000);

const [kind, leader] = process.argv.slice(2, 4);
const [count, atOnce] = process.argv.slice(4).map(Number);
const [host, port] = leader.split(":");
const client = new Client(leader);
const agent = new http.Agent({ keepAlive: true });

/** @param {number} number */
function command(number) {
  return ["set", `key-${number % 1000}`, number];
}

/** @param {number} number */
async function sendBare(number) {
  /** @type {Record<string, string>} */
  const headers = { "Content-Type": "application/json" };
  if (kind === "short") {
    headers["Idempotency-Key"] = `luaraft-series-${randomUUID()}.1`;
  }
  const text = await new Promise((resolve, reject) => {
    http.request({ host, port, agent, headers, method: "POST",
      path: "/propose" }, (response) => {
      let received = "";
      response.on("data", (part) => { received += part; });
      response.on("end", () => resolve(received));
    }).on("error", reject).end(JSON.stringify(command(number)));
  });
  assert("result" in JSON.parse(text), text);
}

async function passJob() {
  await client.propose(["put", "large", JOB]);
  await client.take("large", {}, (job) => assert(job.value === JOB));
}

async function main() {
  let sent = 0;
  const began = performance.now();
  await Promise.all(Array.from({ length: atOnce }, async () => {
    while (sent++ < count) {
      if (kind === "client") {
        await client.propose(command(sent));
      } else if (kind === "jobs") {
        await passJob();
      } else {
        await sendBare(sent);
      }
    }
  }));
  console.log((performance.now() - began) / 1000);
  await client.close();
  agent.destroy();
}

main();
