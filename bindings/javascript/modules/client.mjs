// SPDX-License-Identifier: MIT
//
// client.mjs - the client.

import { X509Certificate, createHash } from "node:crypto";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { now } from "./clock.mjs";
import { FAREWELL, FORGET, PAUSE, POLL, TIMEOUT_MAX } from "./constants.mjs";
import { KeyHistory } from "./doubts.mjs";
import { Failed, OutcomeUnknown, Refused, hasMetIndex, isPassing }
  from "./errors.mjs";
import { Job, Lease, Lock } from "./holds.mjs";
import { Members } from "./members.mjs";
import { Queue } from "./queue.mjs";
import { Stop } from "./stop.mjs";
import { Follow, Watch } from "./streams.mjs";
import { identity, readTls } from "./tls.mjs";
import { checkOptions, duration, encode, encodeCommand,
  endOf, ttlText } from "./values.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./streams.mjs").FollowOptions} FollowOptions */
/** @typedef {import("./holds.mjs").Hold} Hold */
/** @typedef {import("./streams.mjs").WatchOptions} WatchOptions */

const LATE_MAX = 5; // how many leases may arrive nearly spent in one call
const WAITERS_MAX = 64; // equal commands that stand in a line
// A service gives it no place. But an attempt with a ticket can be resumed.
const NO_PLACE = "0";

// An earlier call with the same command and key would have met these too.
const LASTING = ["apply_failed", "conflict", "invalid", "malformed",
  "not_representable", "too_large", "unsupported"];

const APPLIED = ["apply_failed", "result_lost"];

/** Returns the ticket with which a repeated call goes on.
 *  @param {string} [key] @param {KeyHistory} [history] */
const ticketOf = (key, history) => history?.doubt?.ticket
  ?? key?.match(/^luaraft-series-[\da-f]{32}\.\d+\.(.+)$/)?.[1];

/** The signal cancels the wait, and not what was got.
 *  @typedef {{ttl?: number, wait?: number, signal?: AbortSignal}} Terms */

/** Calls a cluster. One client can serve a whole process. */
export class Client {
  /**
   * @param {string | string[]} [addresses] HOST:PORT, in a list or with commas;
   *   default: LUARAFT_TO
   * @param {object} [options]
   * @param {string} [options.tls] a directory of certificates, or a client's
   *   .crt in it; default: LUARAFT_TLS
   * @param {number} [options.timeout] of a call, beyond its wait. A member that
   *   does not answer gets a third of it
   * @param {boolean} [options.batch] concurrent calls share requests; default:
   *   true
   */
  constructor(addresses = process.env.LUARAFT_TO || "", options = {}) {
    checkOptions(options, ["tls", "timeout", "batch"]);
    const { tls = process.env.LUARAFT_TLS, timeout = 10000 } = options;
    const { batch = true } = options;
    const listed = String(addresses).split(",").map((one) => one.trim());
    for (const address of listed) {
      if (!/^([\w.-]+|\[[\w:.]+\]):\d+$/.test(address)) {
        throw new TypeError("expected HOST:PORT as an argument or in "
          + `LUARAFT_TO, got "${address}"`);
      }
    }
    if (!(Number.isFinite(timeout) && timeout > 0 && timeout <= TIMEOUT_MAX)) {
      throw new RangeError(`timeout: expected up to 300000 ms, got ${timeout}`);
    }
    if (tls && identity(new X509Certificate(readTls(tls).cert)).length === 0) {
      throw new TypeError(`${tls}: expected a URI urn:luaraft:CLUSTER:...`);
    }
    this.timeout = timeout;
    this._mayJoin = batch;
    this._members = new Members(listed, tls && resolve(tls));
  }

  /** Ends all calls and watches. Locks, leases and jobs are no longer held;
   *  they expire unless their holders give them back. */
  async close() {
    const members = this._members;
    members.isClosed = true;
    for (const stop of members.running.keys()) {
      stop.abort(new Failed("cancelled", "the client is closed"));
    }
    await Promise.allSettled(members.running.values());
    for (const exchange of members.lingering) exchange.close();
    await members.cancelAll(FORGET, new Stop());
    for (const pool of members.pools.values()) pool.closeIdle();
  }

  /** Applies a command once, and returns its result. With 'wait', a service's
   *  command waits until it is ready. 'key' is the idempotency key, by default
   *  a new one.
   *  @param {any} command
   *  @param {{wait?: number, key?: string, signal?: AbortSignal}} [options]
   *  @returns {Promise<any>} */
  async propose(command, options = {}) {
    checkOptions(options, ["wait", "key", "signal"]);
    const { wait, key, signal } = options;
    if (key !== undefined
        && (!/^[^\p{Cc}\p{Cs}]+$/u.test(key) || Buffer.byteLength(key) > 255)) {
      throw new TypeError(`key: expected 1 to 255 bytes of text: "${key}"`);
    }
    const body = encodeCommand(command);
    const history = key ? new KeyHistory(this._members.addresses, key)
      : undefined;
    const call = { path: "/propose", body, queue: "command", key,
      isInSeries: !key, mayJoin: this._mayJoin,
      doubtedAt: history?.doubt?.since };
    try {
      const answer = await this._members.run([signal], (stop) => {
        if (wait !== undefined) {
          return this._waitInLine(body, endOf(wait), key, stop, { history })
            .then(({ result }) => result);
        }
        return this._sendCommand(call, stop, history);
      });
      history?.settle();
      return answer;
    } catch (error) {
      if (!key) throw error;
      if (error instanceof Refused || APPLIED.includes(Object(error).code)) {
        history?.settle();
      }
      if (error instanceof OutcomeUnknown) throw new OutcomeUnknown(error, key);
      if (error instanceof Failed && !LASTING.includes(error.code)) {
        const message = `${error.message}; an earlier call with this key may`
          + " have been applied";
        throw new OutcomeUnknown({ ...error, message }, key);
      }
      throw error;
    }
  }

  /** Returns the answer. With 'wait', a query may wait for a change.
   *  @param {any} question
   *  @param {{wait?: number, read?: "linear" | "lease" | "follower" | "stale",
   *    maxAge?: number, signal?: AbortSignal}} [options]
   *  @returns {Promise<any>} */
  async query(question, options = {}) {
    checkOptions(options, ["wait", "read", "maxAge", "signal"]);
    const { wait = 0, read = "linear", maxAge, signal } = options;
    const ends = endOf(wait);
    let parameters = `&read=${encodeURIComponent(read)}`;
    if (maxAge !== undefined) parameters += `&max_age=${duration(maxAge)}`;
    const call = { path: "/query", body: encode(question), parameters, read,
      isForAnyMember: read === "follower" || read === "stale",
      queue: wait > 0 ? "wait" : read, mayJoin: this._mayJoin && wait <= 0 };
    return this._members.run([signal], (stop) => this._poll(call, ends, stop));
  }

  /** Waits for a lock, which 'count' clients may hold at once. With a callback,
   *  it gives the lock back afterwards, and returns the callback's result.
   *  @template [T=Lock] @param {string} name
   *  @param {Terms & {owner?: string, count?: number}} [options]
   *  @param {(lock: Lock) => T | Promise<T>} [callback]
   *  @returns {Promise<T>} */
  async lock(name, options = {}, callback) {
    checkOptions(options, ["ttl", "wait", "owner", "count", "signal"]);
    const { ttl = 10000, count = 1 } = options;
    const { owner = `${hostname()}:${process.pid}` } = options;
    const command = count === 1 ? ["acquire", name, owner, ttlText(ttl)]
      : ["acquire_slot", name, owner, ttlText(ttl), count];
    return this._obtain(command, options,
      (token) => new Lock(this, ttl, name, token), callback);
  }

  /** Returns a new lease of the store; or takes a callback, as lock does.
   *  @template [T=Lease]
   *  @param {{ttl?: number, signal?: AbortSignal}} [options]
   *  @param {(lease: Lease) => T | Promise<T>} [callback]
   *  @returns {Promise<T>} */
  async lease(options = {}, callback) {
    checkOptions(options, ["ttl", "signal"]);
    const { ttl = 10000 } = options;
    return this._obtain(["lease.grant", ttlText(ttl)], options,
      (id) => new Lease(this, ttl, id), callback, 0);
  }

  /** Waits for the oldest free job of a queue; it takes a callback too.
   *  @template [T=Job] @param {string} queue @param {Terms} [options]
   *  @param {(job: Job) => T | Promise<T>} [callback] @returns {Promise<T>} */
  async take(queue, options = {}, callback) {
    checkOptions(options, ["ttl", "wait", "signal"]);
    const { ttl = 30000 } = options;
    return this._obtain(["take", queue, ttlText(ttl)], options,
      (job) => new Job(this, ttl, job), callback);
  }

  /** Follows the events after a position, or from now on. It outlasts an
   *  outage, and calls onContact(false) and onContact(true) around it.
   *  @param {string} topic @param {WatchOptions} [options] */
  async watch(topic, options = {}) {
    checkOptions(options, ["after", "prefix", "onContact", "signal"]);
    const after = options.after || (await this.query(["events", topic],
      { signal: options.signal })).position;
    return new Watch(this, topic, after, options);
  }

  /** Yields the answer, and then each changed answer. It may skip states, but
   *  never goes back. It outlasts an outage, as a watch does.
   *  @param {any} question @param {FollowOptions} [options]
   *  @returns {Follow<any>} */
  follow(question, options = {}) {
    checkOptions(options, ["onContact", "signal"]);
    return new Follow(this, question, options);
  }

  /** @template {Hold} H @param {any[]} command @param {Terms} options
   *  @param {(result: any) => H} make @param {(hold: H) => any} [callback]
   *  @returns {Promise<any>} */
  async _obtain(command, options, make, callback, usualWait = Infinity) {
    const { wait = usualWait, signal } = options, ends = endOf(wait);
    const got = await this._members.run([signal], async (stop) => {
      for (let late = 0; late < LATE_MAX; late++) {
        const { result, call } = await this._waitInLine(encode(command), ends,
          undefined, stop, { make });
        const hold = make(result);
        if (await hold._start(call, stop)) return hold;
        await hold.release();
      }
      throw new Failed("timeout", "the cluster is too slow for this ttl");
    });
    return callback ? got._use(callback) : got;
  }

  /** A command that a closed index refuses waits for it, as a command with a
   *  wait does after its first attempt.
   *  @param {Call} call @param {Stop} stop @param {KeyHistory} [history] */
  async _sendCommand(call, stop, history) {
    const ends = now() + this.timeout;
    const key = call.isInSeries ? undefined : call.key;
    let next;
    if (!ticketOf(key, history)) {
      try {
        return await this._members.send(call, this.timeout, stop);
      } catch (error) {
        if (!hasMetIndex(error)) {
          history?.note(call);
          throw error;
        }
      }
      history?.settle();
      next = { attempt: 2, ticket: NO_PLACE };
    }
    try {
      return (await this._waitInLine(call.body, ends, key, stop,
        { history, next })).result;
    } catch (error) {
      if (Object(error).code !== "not_ready" || now() < ends) throw error;
      throw new Refused("indexing",
        "an index was still closed at the end of the timeout");
    }
  }

  /** @param {Call} call a question @param {number} ends @param {Stop} stop */
  async _poll(call, ends, stop) {
    const last = Math.max(ends, now()) + this.timeout - 2 * PAUSE;
    for (;;) {
      const began = now();
      try {
        const answer = await this._members.send(call, this.timeout, stop,
          Math.max(0, Math.min(ends - began, POLL)));
        // An answer at the end of a poll may be that nothing happened.
        if (now() >= ends || now() - began < 0.9 * POLL) return answer;
      } catch (error) {
        if (hasMetIndex(error) && now() < last) {
          await stop.pause(PAUSE);
        } else if (stop.aborted || now() >= ends || !isPassing(error)) {
          throw error;
        }
      }
    }
  }

  /** Returns the result and its attempt; for the steps see docs/services.md. A
   *  call that is repeated with its key makes the same attempts, and gets their
   *  first answers. A series forgets earlier attempts, so its key has the
   *  ticket with which to go on. So has an attempt in doubt, since the keys
   *  before it may have expired.
   *  @param {string} text @param {number} ends @param {string | undefined} key
   *  @param {Stop} stop @param {object} more
   *  @param {(result: any) => Hold} [more.make]
   *  @param {KeyHistory} [more.history] of the key
   *  @param {{attempt: number, ticket: string}} [more.next] where to begin */
  async _waitInLine(text, ends, key, stop, { make, history, next }) {
    const stem = key && createHash("sha256").update(key).digest("hex");
    let ticket = next?.ticket ?? ticketOf(key, history);
    let call, attempt = next?.attempt ?? history?.doubt?.attempt ?? 1;
    // Equal commands get their turns in order, so most can wait here. Hundreds
    // in the line would take the connections, and answer roll calls too late.
    const { lines } = this._members;
    const line = lines.get(text) ?? new Queue(WAITERS_MAX, Infinity);
    const place = line.join();
    lines.set(text, line);
    try {
      // A repeated key must not expire meanwhile.
      if (!key) await stop.pause(ends - now(), { place });
      for (;;) {
        if (stem && attempt > 1) key = `${stem}-${attempt}`;
        call = /** @type {Call} */ ({ path: "/propose", key, isInSeries: !key,
          ticket, queue: ticket ? "urgent" : "command",
          doubtedAt: history?.doubt?.since,
          body: `["line.try",${text},${encode(ticket)}]` });
        const answer = await this._try(call, ends, stop, Boolean(make));
        if (!answer) continue;
        const { result = null } = answer;
        if (!answer.ticket) return { result, call };
        [ticket, call] = [answer.ticket, undefined];
        history?.settle(attempt++);
        const turn = { path: "/query", body: encode(["line.turn", ticket]),
          queue: "wait" };
        while (!await this._poll(turn, ends, stop)) {
          if (now() >= ends) {
            throw new Refused("not_ready", "the wait has ended");
          }
        }
      }
    } catch (error) {
      if (call) history?.note(call, attempt);
      await this._leave(call, ticket, make);
      throw make && stop.aborted ? stop.reason : error;
    } finally {
      line.leave(place);
      if (line.given === 0) lines.delete(text);
    }
  }

  /** Returns nothing if the attempt must be made again with a new key.
   *  @param {Call} call @param {number} ends @param {Stop} stop
   *  @param {boolean} mayRunTwice */
  async _try(call, ends, stop, mayRunTwice) {
    for (;;) {
      try {
        return Object(await this._members.send(call, this.timeout, stop));
      } catch (error) {
        if (stop.aborted || now() >= ends) throw error;
        if (mayRunTwice && error instanceof OutcomeUnknown
            && error.code === "key_expired") {
          return;
        }
        if (!isPassing(error)) throw error;
        if (call.sent !== undefined && !mayRunTwice) throw error;
      }
    }
  }

  /** An attempt without an answer may have got a ticket, or the lock.
   *  @param {Call} [call] @param {string} [ticket]
   *  @param {(result: any) => Hold} [make] */
  async _leave(call, ticket, make) {
    if (call && call.sent !== undefined) {
      call.queue = "farewell";
      const answer = await this._members.send(call, FAREWELL)
        .then(Object, () => ({ ticket }));
      ticket = answer.ticket;
      if (make && "result" in answer) await make(answer.result).release();
    }
    if (ticket) await this._members.tell(["line.leave", ticket]);
  }
}
