// SPDX-License-Identifier: MIT
//
// workload.mjs MEMBERS RELAYS: does what workload.py does.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, OutcomeUnknown, Refused } from "./luaraft_client.mjs";

const [direct, client] = process.argv.slice(2).map((to) => new Client(to));
const history = { lock: [], jobs: [], watch: [] };
const now = () => performance.now() * 1000;
let isOver = false;

function note(kind, process, f, key, began, input, output, outcome = "ok") {
  history[kind].push({ process, f, key, input, output, outcome,
    call_time: began, end_time: now() });
  return history[kind].at(-1);
}

async function hold(through, process, name) {
  const began = now(), lock = await through.lock(name, { ttl: 3000 });
  note("lock", process, "acquire", name, began,
    (now() + lock.left * 1000 - began) * 16 / 15, { result: lock.token });
  return lock;
}

async function locker(process) {
  while (!isOver) {
    const lock = await hold(client, process, "door");
    await sleep(30);
    note("lock", process, "release", "door", now(), lock.token);
    await lock.release();
  }
}

async function cutOff() {
  const lock = await hold(client, "late", "late");
  await hold(direct, "rival", "late");
  if (!lock.signal.aborted) await once(lock.signal, "abort");
}

async function writer(kind, verb, f) {
  for (let value = 1; !isOver; value++) {
    const began = now();
    try {
      note(kind, f, f, "mail", began, value,
        await client.propose([verb, "mail", value]));
    } catch (error) {
      if (!(error instanceof OutcomeUnknown)) throw error;
      note(kind, f, f, "mail", began, value, null, "unknown");
    }
    await sleep(30);
  }
}

async function work(process) {
  const began = now();
  const job = await client.take("mail", { ttl: 3000, wait: 500 }).catch((e) => {
    if (!(e instanceof Refused || e instanceof OutcomeUnknown)) throw e;
  });
  if (!job) return;
  note("jobs", process, "take", "mail", began, 3e6,
    { result: { id: job.id, value: job.value } });
  note("jobs", process, "done", "mail", now(), job.id, await job.done());
}

async function worker(process) {
  while (!isOver) await work(process);
}

async function read(process, watch, last, count = Infinity) {
  for await (const event of watch) {
    note("watch", process, "read", "changes", now(), last,
      { events: [event], position: event.position, more: true });
    last = event.position;
    if (--count === 0) break;
  }
  return last;
}

let watch = await client.watch("changes", { after: "0-0" });
const watcher = read(5, watch, "0-0");
const tasks = Promise.all([locker(1), locker(2), cutOff(), worker(3), worker(4),
  writer("jobs", "put", "put"), writer("watch", "set", "write")]);
await direct.take("stop", {}, () => {});
isOver = true;
const alive = setInterval(() => {}, 1000);
await tasks;
clearInterval(alive);
const end = (await direct.query(["events", "changes"])).position;
while (watch.position !== end) await sleep(10);
watch.close();
await watcher;
let last = "0-0";
for (let position = last; position !== end; position = watch.position) {
  watch = await client.watch("changes", { after: position });
  last = await read("final", watch, last,
    Math.min(5, parseInt(end) - parseInt(position)));
}
note("watch", "final", "read", "changes", now(), last,
  { events: [], position: end, more: false });
while (Object.values(await direct.query(["counts", "mail"])).some(Boolean)) {
  await work("final");
}
note("jobs", "final", "counts", "mail", now());
console.log(JSON.stringify(history));
