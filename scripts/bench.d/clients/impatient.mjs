// SPDX-License-Identifier: MIT
//
// impatient.mjs - a load generator of lib/impatient.lua, for JavaScript.

import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "../../../bindings/javascript/luaraft_client.mjs";

const PATIENCE = 300, SETTLING = 2000; // milliseconds
const [address, tls, seconds, sends, count, ends, factor]
  = process.argv.slice(2);
const now = () => performance.now();

/** Returns the calls per millisecond of callers that wait for each answer. */
async function measureCapacity() {
  const client = new Client([address], { tls, batch: false });
  await client.propose(["write"]);
  const began = now();
  let calls = 0;
  await Promise.all([1, 2, 3, 4].map(async () => {
    for (; now() < began + 1500; calls++) await client.propose(["write"]);
  }));
  const capacity = calls / (now() - began);
  await client.close();
  return capacity;
}

const capacity = await measureCapacity();
const clients = Array.from({ length: Number(count) }, () =>
  new Client([address], { tls, batch: sends === "batch",
    ...ends === "timeout" && { timeout: PATIENCE } }));
const began = now(), counted = began + SETTLING;
const over = counted + 1000 * Number(seconds);
let answered = 0;

function call(client) {
  const sent = now();
  const signal = ends === "cancel" ? AbortSignal.timeout(PATIENCE) : undefined;
  client.propose(["write"], { signal }).then(() => {
    if (now() > counted && now() <= sent + PATIENCE) answered++;
  }, (error) => {
    if (!error.code) throw error; // no error of the client
  });
}

for (let sent = 0; now() < over; await sleep(2)) {
  const due = (now() - began) * capacity * Number(factor);
  for (; sent < due; sent++) call(clients[sent % clients.length]);
}
console.log(1000 * capacity, answered / Number(seconds));
process.exit(0);
