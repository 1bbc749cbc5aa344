// SPDX-License-Identifier: MIT
//
// client.mjs - the client, and its locks, leases and jobs.

import { X509Certificate, createHash } from "node:crypto";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { now } from "./clock.mjs";
import { FAREWELL, FORGET, PAUSE, POLL, TIMEOUT_MAX } from "./constants.mjs";
import { KeyHistory } from "./key_ages.mjs";
import { Failed, Lost, OutcomeUnknown, Refused, hasMetIndex, isPassing }
  from "./errors.mjs";
import { Members } from "./members.mjs";
import { Queue } from "./queue.mjs";
import { Stop } from "./stop.mjs";
import { Follow, Watch } from "./streams.mjs";
import { identity, readTls } from "./tls.mjs";
import { checkOptions, duration, encode, encodeCommand,
  endOf, ttlText } from "./values.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./streams.mjs").FollowOptions} FollowOptions */
/** @typedef {import("./streams.mjs").WatchOptions} WatchOptions */

const TRUSTED = 0.99; // the part of a ttl to rely on: clocks differ in speed
const WATCHERS_MAX = 16; // connections that only watch a hold

/** A lock, lease or job. It renews itself while the event loop runs. */
export class Hold {
  /** @param {Client} client @param {number} ttl
   *  @param {{renew: any[], release: any[], query?: any[],
   *    isKept?: (answer: any) => boolean}} terms the service's requests; the
   *    query waits while it is held */
  constructor(client, ttl, terms) {
    this._client = client;
    this._members = client._members;
    this._ttl = ttl;
    this._terms = { isKept: Boolean, ...terms };
    this._ends = 0;
    this._isReleased = false;
    this._isInUse = false;
    this._stop = new AbortController();
    // A copy such as { ...job } has only own properties.
    const signal = Object.getOwnPropertyDescriptor(Hold.prototype, "signal");
    Object.defineProperty(this, "signal", { ...signal, enumerable: true });
  }

  /** Is aborted when it is lost or given back.
   *  @returns {AbortSignal} */
  get signal() {
    if (!this.held) this._end(); // no timer runs while the program computes
    return this._stop.signal;
  }

  /** For how many milliseconds it is still surely held. */
  get left() {
    if (this._stop.signal.aborted || this._members.isClosed) return 0;
    return Math.max(0, this._ends - now());
  }

  /** Whether it is surely held. Once false, it stays false. */
  get held() {
    return this.left > 0;
  }

  /** Gives it back. False: the cluster was not told, so it expires. */
  release() {
    this._isReleased = true;
    this._end();
    return this._members.tell(this._terms.release);
  }

  /** Ends it at its deadline, wherever its renewal is stuck. */
  _expire() {
    if (!this.held) return this._end();
    this._timer = setTimeout(() => this._expire(), Math.min(this.left, POLL));
    if (!this._isInUse) this._timer.unref();
  }

  _end() {
    if (this._stop.signal.aborted) return;
    clearTimeout(this._timer);
    this._stop.abort(new Lost("lost", "it is no longer held"));
  }

  /** @template T @param {(hold: this) => T} callback */
  async _use(callback) {
    // The callback may be waiting for nothing but the signal.
    this._isInUse = true;
    this._timer?.ref();
    try {
      const result = await callback(this);
      if (!this._isReleased) await this._finish();
      return result;
    } finally {
      if (!this._isReleased) await this.release();
    }
  }

  async _finish() {
    if (!this.held) throw new Lost("lost", "it has ended before the callback");
  }

  /** @param {Call} call */
  _countFrom(call) {
    this._ends = Number(call.sent) + this._ttl * TRUSTED;
  }

  /** @param {number} timeout @param {Stop} stop */
  async _renew(timeout, stop, isBackground = true) {
    const call = { path: "/propose", body: encode(this._terms.renew),
      queue: isBackground ? "renewal" : "urgent", isBackground };
    if (!await this._members.send(call, timeout, stop)) this._ends = 0;
    else if (this.held || !isBackground) this._countFrom(call);
  }

  /** Returns whether enough is left to hand it to the program.
   *  @param {Call} call @param {Stop} stop */
  async _start(call, stop) {
    this._countFrom(call);
    if (this.left < this._ttl / 3) {
      await this._renew(this._client.timeout, stop, false).catch(() => {});
    }
    if (stop.aborted || this.left < this._ttl / 3) return false;
    this._expire();
    this._members.run([this.signal], (own) => this._keep(own));
    return true;
  }

  /** Waits, and notices if another client ends it meanwhile.
   *  @param {number} idle @param {Stop} stop */
  async _rest(idle, stop) {
    const members = this._members, { query, isKept } = this._terms;
    if (!query || members.watchers >= WATCHERS_MAX) {
      return stop.pause(idle, { isBackground: true });
    }
    const ends = now() + idle;
    const call = { path: "/query", body: encode(query), queue: "holder",
      isBackground: true };
    members.watchers++;
    const answer = await members.send(call,
      Math.min(this._ttl / 6, this._client.timeout), stop, idle,
    ).finally(() => members.watchers--);
    if (!isKept(answer)) {
      this._ends = 0;
    } else if (now() < ends) { // a user's own query may not wait
      await stop.pause(Math.min(PAUSE, ends - now()), { isBackground: true });
    }
  }

  /** @param {Stop} stop */
  async _keep(stop) {
    // To stop watching closes a connection, so a brief hold is not watched.
    await stop.pause(Math.min(PAUSE, this.left - this._ttl * 2 / 3),
      { isBackground: true });
    while (this.held) {
      const idle = this.left - this._ttl * 2 / 3;
      try {
        if (idle > 0) {
          await this._rest(Math.min(idle, POLL), stop);
        } else {
          await this._renew(Math.min(this.left, this._client.timeout), stop);
        }
      } catch {
        await stop.pause(Math.min(PAUSE, this.left), { isBackground: true });
      }
    }
    this._end();
  }
}

export class Lock extends Hold {
  /** @param {Client} client @param {number} ttl @param {string} name
   *  @param {number} token */
  constructor(client, ttl, name, token) {
    super(client, ttl, { renew: ["renew", name, token, ttlText(ttl)],
      release: ["release", name, token], query: ["holder", name, token],
      isKept: (holder) => !holder || holder.token === token });
    this.name = name;
    /** Higher than the token of every earlier holder. */
    this.token = token;
  }
}

/** Its keys end with it. */
export class Lease extends Hold {
  /** @param {Client} client @param {number} ttl @param {string} id */
  constructor(client, ttl, id) {
    super(client, ttl, { renew: ["lease.renew", id],
      release: ["lease.revoke", id], query: ["lease.lives", id] });
    this.id = id;
  }

  /** Sets a key of this lease, and returns the new revision.
   *  @param {string} key @param {any} value @param {undefined} [options]
   *  @returns {Promise<number>} */
  async set(key, value, options) {
    if (options !== undefined) {
      throw new TypeError("expected no options; for a condition, use transact");
    }
    return this._client.propose(["set", key, value, { lease: this.id }])
      .catch((error) => {
        if (error.code === "lease_ended") this._end();
        throw error;
      });
  }
}

/** A callback's return finishes it, and an error gives it back. If it was lost,
 *  the callback may have left its work undone, and Lost is thrown. */
export class Job extends Hold {
  /** An earlier library has no receipts.
   *  @param {Client} client @param {number} ttl
   *  @param {{id: number, attempt: number, value: any, receipt?: any}} job */
  constructor(client, ttl, { id, attempt, value = null, receipt = id }) {
    super(client, ttl, { renew: ["extend", receipt, attempt, ttlText(ttl)],
      release: ["extend", receipt, attempt, 0] });
    this.id = id;
    this.attempt = attempt;
    this.value = value;
    this._receipt = receipt;
  }

  /** Gives it back. The queue offers it again after 'delay' milliseconds.
   *  @param {number} [delay] @returns {Promise<boolean>} */
  async release(delay) {
    // As a listener, this method gets other values, such as an error.
    if (typeof delay === "number") {
      if (!(delay >= 0 && delay < Infinity)) {
        throw new RangeError(
          `delay: expected 0 milliseconds or more, got ${delay}`);
      }
      if (!this._isReleased) {
        this._terms.release[3] = `${Math.ceil(delay * 1000)}us`;
      }
    }
    return super.release();
  }

  /** Deletes the job, and returns whether it still existed.
   *  @returns {Promise<boolean>} */
  done() {
    this._isReleased = true;
    this._end();
    const call = { path: "/propose", body: encode(["done", this._receipt]),
      queue: "urgent", isInSeries: true };
    return this._members.send(call, this._client.timeout);
  }

  async _finish() {
    await super._finish();
    await this.done();
  }
}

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
const ticketOf = (key, history) => history?.keyAge?.ticket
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
      doubtedAt: history?.keyAge?.since };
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
      // An earlier call had no age, so only this one may be malformed.
      if (error instanceof Failed && (!LASTING.includes(error.code)
          || error.code === "malformed" && call.doubtedAt !== undefined)) {
        const message = `${error.message}; an earlier call with this key may`
          + " have been applied";
        throw new OutcomeUnknown({ ...error, message }, key);
      }
      throw error;
    }
  }

  /** Returns the answer. With 'wait', a query may wait for a change.
   *  @param {any} query
   *  @param {{wait?: number, read?: "linear" | "lease" | "follower" | "stale",
   *    maxAge?: number, signal?: AbortSignal}} [options]
   *  @returns {Promise<any>} */
  async query(query, options = {}) {
    checkOptions(options, ["wait", "read", "maxAge", "signal"]);
    const { wait = 0, read = "linear", maxAge, signal } = options;
    const ends = endOf(wait);
    let parameters = `&read=${encodeURIComponent(read)}`;
    if (maxAge !== undefined) parameters += `&max_age=${duration(maxAge)}`;
    const call = { path: "/query", body: encode(query), parameters, read,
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
   *  @param {any} query @param {FollowOptions} [options]
   *  @returns {Follow<any>} */
  follow(query, options = {}) {
    checkOptions(options, ["onContact", "signal"]);
    return new Follow(this, query, options);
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

  /** @param {Call} call a query @param {number} ends @param {Stop} stop */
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
    let call, attempt = next?.attempt ?? history?.keyAge?.attempt ?? 1;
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
          doubtedAt: history?.keyAge?.since,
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
