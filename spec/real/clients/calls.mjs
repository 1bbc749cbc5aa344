// SPDX-License-Identifier: MIT
//
// calls.mjs CASE ARGUMENTS: the cases of calls_spec.lua, as in calls.py.

import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, RaftError } from "./luaraft_client.mjs";

const timeout = 60000, ttl = 3600000;
const client = new Client(undefined, { timeout });
const say = (...words) => console.log(words.join(" "));

const fails = (promise) => promise.then((result) => say("returned", result),
  (error) => {
    if (!(error instanceof RaftError)) throw error;
    say(error.name, error.code);
    return error;
  });

// Lets a call run, whose error is looked at later.
function start(promise) {
  promise.catch(() => {});
  return promise;
}

const rows = async (name) => (await client.query(["locks", name])).rows.length;

async function awaitRows(name, count) {
  while (await rows(name) !== count) await sleep(20);
}

async function ended(hold) {
  while (!hold.signal.aborted) await sleep(20);
  return true;
}

const next = async (watch) =>
  (await (await watch)[Symbol.asyncIterator]().next()).value;

const cases = {
  async values() {
    const key = Buffer.from([0xfe]);
    for (const value of [Buffer.from([0xff, 0]), 'é\n"😀', '"\\'.repeat(50000),
      2n ** 63n - 1n, -(2n ** 53n) - 1n, "9007199254740993", 1e300, -Infinity,
      false, { $bytes: "no", in: [Buffer.from([0x80]), 0.1] }]) {
      await client.propose(["set", key, value]);
      assert.deepEqual((await client.query(["get", key])).value, value);
    }
    await fails(client.propose(["set", "large", 2n ** 64n]));
    await fails(client.propose(["no such command"]));
    await assert.rejects(client.propose(["set", "map", { $bytes: "00" }]),
      TypeError);
    say("no map");
  },

  async cancel(relays) {
    await client.lock("door", { ttl });
    // The relay withholds the answer that grants "mute".
    for (const [waiter, name, count]
      of [[client, "door", 2], [new Client(relays), "mute", 1]]) {
      const stop = new AbortController();
      awaitRows(name, count).then(() => stop.abort());
      await assert.rejects(waiter.lock(name, { ttl, signal: stop.signal }),
        { name: "AbortError" });
      say("cancelled", await rows(name));
    }
    const signal = AbortSignal.timeout(200);
    await assert.rejects(next(client.watch("nothing", { signal })),
      { name: "TimeoutError" });
    const stop = new AbortController();
    awaitRows("void", 1).then(() => stop.abort());
    await assert.rejects(new Client(relays, { timeout }).propose(
      ["acquire", "void", "ann", "1h"], { signal: stop.signal }),
    { name: "OutcomeUnknown", code: "cancelled" });
  },

  async close() {
    const lock = await client.lock("gate", { ttl });
    const other = new Client(undefined, { timeout });
    const watching = next(await other.watch("nothing"));
    const waiting = start(other.lock("gate"));
    await awaitRows("gate", 2);
    await other.close();
    say(await rows("gate"), Number(Boolean(await watching)));
    await fails(waiting);
    await fails(other.propose(["put", "closed", 1]));
    await client.close();
    say(lock.held, lock.signal.aborted);
  },

  async unknown(relays) {
    const lossy = new Client(relays, { timeout: 1500 });
    const { key } = await fails(lossy.propose(["put", "void", "a"]));
    await client.propose(["put", "void", "a"], { key });
    await fails(client.propose(["put", "void", "b"], { key }));
    await (await client.take("void")).done();
    await fails(client.take("void", { wait: 0 }));
    await fails(lossy.propose(["put", "void", "b"], { key: "mine" }));
    const nobody = new Client(process.env.LUARAFT_TO.split(":")[0] + ":1",
      { timeout: 100 });
    await fails(nobody.propose(["put", "void", "b"]));
    await fails(nobody.propose(["put", "void", "b"], { key: "mine" }));
  },

  async unknown_in_line(relays) {
    const command = ["acquire", "turn", "bob", "1h"];
    let waiting;
    await client.lock("turn", { ttl }, () => {
      waiting = start(new Client(relays, { timeout: 3000 })
        .propose(command, { wait: 60000 }));
      return awaitRows("turn", 2);
    });
    const { key } = await fails(waiting);
    const token = await client.propose(command, { wait: 0, key });
    say((await client.query(["holder", "turn"])).token === token,
      await rows("turn"));
  },

  async overdue(relays) {
    const slow = new Client(relays, { timeout: 12000 });
    const failing = start(slow.propose(["mute"]));
    const lock = await slow.lock("mute too", { ttl: 3000 });
    say(lock.held,
      (await client.query(["holder", "mute too"])).token === lock.token);
    await fails(failing);
  },

  async refusals() {
    await client.propose(["permit", "api", 1, "1h"]);
    const error = await fails(client.propose(["permit", "api", 1, "1h"]));
    say(error.message, error.detail.retry_ms > 0);
    await fails(next(client.watch("changes", { after: "9-9" })));
  },

  eager: (relays) => new Client(relays).lock("eager", { ttl }, async (lock) => {
    await sleep(2000);
    say(lock.signal.aborted);
  }),

  async lost() {
    let last;
    const outlive = (command) => async (hold) => {
      last = hold;
      sleep(200, null, { ref: false })
        .then(() => client.propose(command(hold)));
      await once(hold.signal, "abort"); // only the client keeps Node.js alive
      say(hold.signal.aborted, hold.held);
    };
    await fails(client.lock("taken", { ttl },
      outlive((lock) => ["release", "taken", lock.token])));
    await fails(client.lease({ ttl },
      outlive((lease) => ["lease.revoke", lease.id])));
    await fails(last.set("key", 1));
  },

  async jobs() {
    await client.propose(["put", "work", "a"]);
    await assert.rejects(client.take("work", { ttl }, () => {
      throw new RangeError();
    }), RangeError);
    const finished = await client.take("work", { ttl }, (job) => {
      say(job.value, job.attempt);
      return job;
    });
    say(await finished.done());
    await client.propose(["put", "work", "b"]);
    const job = await client.take("work", { ttl: 3000 });
    await client.propose(["purge", "work"]);
    say(await ended(job));
  },

  async lost_job() {
    await client.propose(["put", "undone", "a"]);
    await fails(client.take("undone", { ttl }, (job) => {
      job._ends = 0; // as after an outage
    }));
    await client.take("undone", { ttl, wait: timeout },
      (job) => say(job.value, job.attempt));
  },

  async count() {
    const take = (more, callback) =>
      client.lock("pool", { count: 3, ttl, ...more }, callback);
    const ann = await take(), bob = await take(), cy = await take();
    await fails(take({ wait: 0 }));
    await client.propose(["release", "pool", bob.token]);
    await ended(bob);
    say(ann.held, bob.held, cy.held);
    await ann.release();
    await take({ ttl: 3000 }, () => sleep(3100));
    say(cy.held, await rows("pool"));
  },

  async denied(...certificates) {
    for (const tls of certificates) {
      const other = new Client(undefined, { tls, timeout });
      const { message } = await fails(other.propose(["put", "denied", 1]));
      // The client has refused the member of another cluster, not the reverse.
      assert.equal(tls.includes("/next/"), message.includes(":next:member:"));
      await fails(other.lock("denied"));
      await fails(next(other.watch("changes", { after: "0-0" }))
        .then((event) => event.value.key));
    }
  },

  async outage() {
    const onContact = (hasContact) => {
      say("contact", hasContact);
      if (!hasContact) ended(brief).then((is) => say("ended", is));
    };
    const watch = await new Client(undefined, { timeout: 3000 })
      .watch("changes", { onContact });
    const lock = await client.lock("a", { ttl });
    const brief = await client.lock("b", { ttl: 3000 });
    const waiting = start(client.lock("a"));
    await awaitRows("a", 2);
    say("ready");
    say((await next(watch)).value.key, lock.held);
    say("ready");
    await fails(next(client.watch("changes", { after: watch.position })));
    say(await ended(lock), (await waiting).held);
  },
};

await cases[process.argv[2]](...process.argv.slice(3));
