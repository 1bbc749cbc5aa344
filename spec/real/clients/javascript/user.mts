// SPDX-License-Identifier: MIT
//
// What TypeScript must accept and refuse in a user's program. It does not run.

import { Client, Job, Lock, OutcomeUnknown, type Terms } from "luaraft-client";
// @ts-expect-error: internal
import type { Call } from "luaraft-client";

const client = new Client(["127.0.0.1:7101"], { timeout: 5000 });
const terms: Terms = { ttl: 3000, signal: AbortSignal.timeout(1000) };
const lock: Lock = await client.lock("door", terms);
const attempt: number = await client.take("mail", {}, (job) => job.attempt);
lock.signal.throwIfAborted();
await client.take("mail", {}, (job) => job.release(30000));
for await (const event of await client.watch("changes")) {
  await client.propose(["set", event.position.trim(), attempt])
    .catch((error: unknown) => error instanceof OutcomeUnknown && error.key);
}
const counts: AsyncIterable<number> = client.follow(["count"], terms);
for await (const count of counts) count.toFixed();

// @ts-expect-error: only a watch has a position
client.follow(["count"], { after: "0-0" });
// @ts-expect-error: times are numbers
await client.lock("door", { ttl: "3s" });
// @ts-expect-error: no such kind of read
await client.query(["get", "a"], { read: "quick" });
// @ts-expect-error: only a job takes a delay
await lock.release(30000);
// @ts-expect-error: only a job has this method
await (await client.lease()).done();
// @ts-expect-error: internal
client._members;
// @ts-expect-error: only a client makes jobs
new Job();
