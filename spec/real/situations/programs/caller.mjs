// SPDX-License-Identifier: MIT
//
// caller.mjs PLAN: calls a cluster from JavaScript. See ../clients.lua.

import { setTimeout as sleep } from "node:timers/promises";

const plan = JSON.parse(process.argv[2]);
const { name } = plan, pause = plan.pause * 1000;
const { Client, OutcomeUnknown } = await import(
  `${plan.root}/bindings/javascript/luaraft_client.mjs`);
const client = new Client(plan.to, { tls: plan.tls, ...plan.options });
const say = (...words) => console.log([Date.now() / 1000, ...words].join(" "));

async function call(kind, number) {
  say("begin", kind, number);
  try {
    say("ok", kind, number, kind === "write"
      ? await client.propose(["put", name, number])
      : (await client.query(["counts", name])).free);
  } catch (error) {
    say(error instanceof OutcomeUnknown ? "unknown" : "failed",
      kind, number, error.code, JSON.stringify(error.message));
  }
}

const lock = await client.lock(name, { ttl: plan.ttl * 1000 });
await Promise.allSettled(Array.from({ length: plan.burst },
  () => client.query(["holder", name, lock.token], { wait: pause })));
const joins = plan.overlaps && plan.options?.batch;
for (let number = 1; ; number++) {
  say("lock", lock.token, lock.left / 1000);
  for (const kind of ["write", "read"]) {
    const ended = call(kind, number);
    if (!plan.overlaps) await ended;
  }
  if (!joins || number % 3 === 0) await sleep(pause);
}
