// SPDX-License-Identifier: MIT
//
// members.mjs - what a client knows of its cluster.

import crypto from "node:crypto";
import { setImmediate } from "node:timers"; // a test may fake the global one
import { Batch } from "./batch.mjs";
import { firstSent, isFromProxy, judged, throwIfCancelled } from "./calls.mjs";
import { now } from "./clock.mjs";
import { CALLS_MAX, FAREWELL, FORGET, PAUSE, PROBE_PAUSE, STAY, TIMEOUT_MAX,
  UNSTATED_AGE, ignore } from "./constants.mjs";
import { KeyHistory, seriesClock } from "./doubts.mjs";
import { Failed } from "./errors.mjs";
import { Exchange } from "./exchange.mjs";
import { Pool } from "./pool.mjs";
import { Queue } from "./queue.mjs";
import { Route } from "./route.mjs";
import { Stop, follow } from "./stop.mjs";
import { readTls, tlsOptions } from "./tls.mjs";
import { encode } from "./values.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./calls.mjs").Reply} Reply */

const BATCH_BODY_MAX = 4096; // characters of each call in a batch
const AGE_SPAN = 5000; // by which the ages in a batch may differ
const CANCEL_MAX = 256; // keys in one request to /cancel
const CARRIED_MAX = 4096; // characters of such keys in the header of a command
const CANCEL_AGE = 60000; // /cancel is not repeated for an older command
const CANCEL_PAUSE = 1000; // before it is repeated in the background
const TRIAL = 200; // the longest time for a trial read at another member
const TRIAL_PAUSE = 1000; // between two such reads
const STAY_SLOW = 5000; // before a slow member is left for another IP
const SERIES_IDLE = 6e6; // a minute, in the units of a series

const KEY_EXPIRED = { error: "key_expired", message: "the key may have expired "
  + "since the first attempt, whose outcome is unknown" };

// After these errors another member may serve.
const REFUSALS = ["machine", "not_leader", "too_stale"];

/** The key series that no call uses; see docs/reference/protocol.md.
 *  @type {{stem: string, number: number}[]} */
const idleSeries = [];

/** Sends calls to the member that answers. */
export class Members {
  isClosed = false;
  watchers = 0;
  /** The name under which the latest command was sent, and its last change.
   *  @type {string | undefined} */
  ownName;
  renamedAt = -Infinity;
  /** @type {Map<Stop, Promise<unknown>>} */
  running = new Map();
  /** @type {Map<string, Pool>} */
  pools = new Map();
  /** @type {Map<string, Queue>} */
  queues = new Map([["wait", new Queue(Infinity)],
    ["holder", new Queue(Infinity, Infinity)],
    ["renewal", new Queue(CALLS_MAX, Infinity)]]);
  /** @type {Map<string, Queue>} by the command that waits */
  lines = new Map();
  /** @type {{text: string, options: ReturnType<tlsOptions>} | undefined} */
  credentials;
  /** The id in the last redirect from one of the given addresses. */
  cluster = "";
  trialTurn = crypto.randomInt(256);
  trialAt = 0;
  /** Followers that serve us, with the leader that we cannot reach.
   *  @type {Map<string, string>} */
  forwarders = new Map();
  /** When that leader is tried again. */
  probeAt = 0;
  /** @type {Map<string, number>} since when members refuse, by kind of call */
  refusedAt = new Map();
  leftAt = -Infinity;
  leftSlowAt = -Infinity;
  /** Until then the leader counts as answering, but late. */
  busyUntil = 0;
  /** When a member last said that it is overloaded. */
  overloadedAt = { leader: 0, reader: 0 };
  /** Commands that were given up without an outcome. @type {Set<Call>} */
  abandoned = new Set();
  /** The latest response had Luaraft-Queued, so commands can carry keys. */
  hasReports = false;
  /** Until then /cancel would be refused. */
  cancelsFrom = 0;
  /** A proxy holds /cancel, so no command waits for it. */
  isCancelHeld = false;
  /** With these the leader tells the late attempts of a cancelled command from
   *  a deliberate repetition. */
  id = crypto.randomBytes(8).toString("hex");
  requests = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  cancelTimer;
  /** @type {Map<string, Batch>} those that calls can still join */
  batches = new Map();
  /** @type {Set<Exchange>} */
  lingering = new Set();

  /** @param {string[]} addresses @param {string} [tlsPath] */
  constructor(addresses, tlsPath) {
    this.addresses = addresses;
    this.first = { leader: addresses[0],
      reader: addresses[crypto.randomInt(addresses.length)] };
    this.secure = tlsPath ? () => this.loadTls(tlsPath) : undefined;
  }

  /** Takes renewed files once they work, as a member does.
   *  @param {string} path */
  loadTls(path) {
    try {
      const files = readTls(path), text = JSON.stringify(files);
      if (text !== this.credentials?.text) {
        this.credentials = { text, options: tlsOptions(files) };
      }
    } catch (error) {
      if (!this.credentials) throw new Failed("denied", `${path}: ${error}`);
    }
    return this.credentials.options;
  }

  /** @param {string} address */
  pool(address) {
    const pool = this.pools.get(address) ?? new Pool(address, this.secure);
    this.pools.set(address, pool);
    return pool;
  }

  /** @param {Call} call */
  queue({ queue: name }) {
    const queue = this.queues.get(name) ?? new Queue(CALLS_MAX);
    this.queues.set(name, queue);
    return queue;
  }

  /** Runs a task that the signals and close() cancel.
   *  @template T @param {(AbortSignal | undefined)[]} signals
   *  @param {(stop: Stop) => Promise<T>} task */
  async run(signals, task) {
    if (this.isClosed) throw new Failed("cancelled", "the client is closed");
    const stop = new Stop();
    const unfollows = signals.map((signal) => follow(signal, stop));
    try {
      const promise = task(stop);
      this.running.set(stop, promise);
      return await promise;
    } finally {
      this.running.delete(stop);
      for (const unfollow of unfollows) unfollow();
    }
  }

  /** Makes one request. Without a response, it returns the status that a member
   *  would: 503 if nothing was done, and else 504.
   *  @param {string} address @param {Call} call @param {number} timeout
   *  @param {number} wait @param {Stop} stop @returns {Promise<Reply>} */
  ask(address, call, timeout, wait, stop, connect = Infinity) {
    if (call.timeout && this.pool(address).delay(now()) > 0) {
      return this.askInTurn(address, call, timeout, wait, stop, connect);
    }
    return new Exchange(this, address, call, timeout, wait).run(stop, connect);
  }

  /** The keys are chosen first, since the command has not waited for /cancel.
   *  @type {Members["ask"]} */
  async askInTurn(address, call, timeout, wait, stop, connect = Infinity) {
    const pool = this.pool(address), began = now();
    const carried = this.toCarry(call);
    const left = () => began + Math.min(timeout, connect) - now();
    pool.waiting.add(stop);
    while (pool.delay(began) > 0 && left() > 0 && !stop.aborted) {
      await stop.pause(Math.min(pool.delay(began), left()));
    }
    pool.waiting.delete(stop);
    if (left() > 0 && !stop.aborted) {
      return new Exchange(this, address, call, began + timeout - now(), wait,
        carried).run(stop, connect);
    }
    call.onConnected?.(); // it has given up
    return { status: 503, isSilent: true,
      answer: { error: "unreachable", message: "no answer" } };
  }

  /** Notes a command that ends without an outcome. The timer is for a caller
   *  that sends no further command. Closing the client abandons nothing.
   *  @param {Call} call @param {number} timeout */
  abandon(call, timeout) {
    if (!call.key || call.sent === undefined || this.isClosed) return;
    this.abandoned.add(call);
    this.cancelSoon(timeout, PAUSE);
  }

  /** @param {number} timeout @param {number} delay */
  cancelSoon(timeout, delay) {
    this.cancelTimer ??= setTimeout(async () => {
      this.cancelTimer = undefined;
      await this.run([], (stop) => this.cancelAll(timeout / 3, stop, true))
        .catch(ignore);
      if (this.abandoned.size === 0) this.isCancelHeld = false;
      else if (!this.isClosed) this.cancelSoon(timeout, CANCEL_PAUSE);
    }, delay).unref();
  }

  /** A proxy may hold or refuse /health too, but it passes a malformed command.
   *  @param {string} address @param {number} timeout @param {Stop} stop */
  async isResponsive(address, timeout, stop, isBackground = true) {
    const health = { path: "/health", body: "", queue: "", isBackground };
    const reply = await this.ask(address, health, timeout / 3, 0, stop);
    if (reply.status !== 504 && !isFromProxy(reply) || stop.aborted) {
      return reply.status === 200;
    }
    const empty = { ...health, path: "/propose", body: " " };
    const { answer } = await this.ask(address, empty, timeout, 0, stop);
    return answer.error === "malformed";
  }

  /** @param {number} timeout @param {Stop} stop */
  async cancelAll(timeout, stop, isBackground = false) {
    const address = [...this.abandoned].pop()?.sentTo;
    if (!address) return;
    /** @param {number} most */
    const isSilent = async (most) => {
      const reply = await this.cancel(address, { isBackground }, most, stop);
      return reply?.status === 504 && !reply.isHeld && !stop.aborted;
    };
    if (await isSilent(timeout) && isBackground && !this.isCancelHeld
        && await this.isResponsive(address, timeout, stop)
        && await isSilent(timeout / 2)) {
      this.isCancelHeld = true;
    }
  }

  /** Tells the leader to apply the abandoned commands in their turn, or
   *  never. Returns the reply if that is worth another attempt.
   *  @param {string} address @param {Partial<Call>} next waits for this
   *  @param {number} timeout @param {Stop} stop */
  async cancel(address, next, timeout, stop, connect = Infinity) {
    const calls = [...this.abandoned].filter(({ key }) => key !== next.key);
    const keys = calls.map(({ key }) => key), ends = now() + timeout;
    const left = () => Math.max(1, ends - now());
    let refusals = 0, failure;
    while (keys.length > 0 && !failure && now() >= this.cancelsFrom) {
      const call = { queue: "", ...next, path: "/cancel", key: undefined,
        body: encode(keys.slice(0, CANCEL_MAX)), status: 0 };
      const reply = await this.ask(address, call, left(), 0, stop, connect);
      const isLate = reply.status === 504 && now() > ends - timeout / 2;
      if (reply.status === 200) {
        keys.splice(0, CANCEL_MAX);
        this.isCancelHeld = false;
      } else if (call.status === 0 || isLate || stop.aborted
          || [307, 503].includes(reply.status) && !isFromProxy(reply)) {
        failure = reply;
      } else if (++refusals === 2) { // by a proxy
        this.cancelsFrom = now() + PROBE_PAUSE;
      } else if (call.status >= 500 && !await this.isResponsive(address, left(),
        stop, Boolean(next.isBackground))) {
        failure = reply; // a balancer may have no healthy member
      }
    }
    for (const call of calls) {
      if (!failure || now() > Number(call.sent) + CANCEL_AGE) {
        this.abandoned.delete(call);
      }
    }
    return failure;
  }

  /** Returns the abandoned commands that this one can cancel on its way, which
   *  saves the round trip to /cancel. @param {Call} call */
  toCarry({ path, key }) {
    if (this.abandoned.size === 0 || path !== "/propose" || !this.hasReports) {
      return;
    }
    const calls = [...this.abandoned].filter((one) => one.key !== key);
    const keys = encode(calls.map((one) => one.key));
    const fits = calls.length <= CANCEL_MAX && keys.length <= CARRIED_MAX;
    return fits && /^[ -~]*$/.test(keys) ? { calls, keys } : undefined;
  }

  /** @param {Call} call */
  mustCancelBefore(call) {
    return this.abandoned.size > 0 && call.path === "/propose"
      && !this.isCancelHeld && !this.toCarry(call);
  }

  /** Returns the batch of this turn of the event loop for such attempts. It
   *  states one age, so its commands must be about equally old.
   *  @param {string} address @param {Call} call @param {number} timeout */
  batch(address, call, timeout, connect = Infinity) {
    const age = Math.max(0, now() - firstSent(call));
    const name = `${address} ${call.parameters} ${connect < timeout} `
      + `${Math.round(timeout / PAUSE)} ${Math.floor(age / AGE_SPAN)}`;
    const open = this.batches.get(name);
    if (open && !open.stop.aborted) return open;
    const batch = new Batch();
    this.batches.set(name, batch);
    setImmediate(() => {
      if (this.batches.get(name) === batch) this.batches.delete(name);
      // After an exception, each call goes alone and meets it again.
      batch.send(this, address, connect).catch(ignore).then((failure) => {
        for (const settle of batch.calls.values()) settle(failure ?? undefined);
      });
    });
    return batch;
  }

  /** Sends a command only once the leader knows of the abandoned ones.
   *  @type {Members["ask"]} */
  async attempt(address, call, timeout, wait, stop, connect) {
    const ends = now() + timeout;
    if (call.mayJoin && !call.isApplied && this.queue(call).mayBatch()
        && call.body.length <= BATCH_BODY_MAX) {
      const reply = await this.batch(address, call, timeout, connect)
        .join(call, timeout, stop);
      if (reply) return reply;
      throwIfCancelled(call, stop);
      timeout = Math.max(1, ends - now());
    }
    if (this.mustCancelBefore(call)) {
      const failure = await this.cancel(address, call, timeout, stop, connect);
      if (failure) return failure;
      throwIfCancelled(call, stop);
      timeout = Math.max(1, ends - now());
    }
    if (firstSent(call) === Infinity) {
      return this.ask(address, call, timeout, wait, stop, connect);
    }
    return this.repeat(address, call, timeout, wait, stop, connect);
  }

  /** Each name has its own keys. Returns whether an earlier attempt may have
   *  been applied under another name than that of the connection.
   *  @param {Call} call @param {any} socket */
  isRenamed(call, { ownName }) {
    if (this.ownName && this.ownName !== ownName) this.renamedAt = now();
    this.ownName = ownName;
    return firstSent(call) < this.renamedAt;
  }

  /** Sends a repetition again if a member has refused its age.
   *  @type {Members["ask"]} */
  async repeat(address, call, timeout, wait, stop, connect) {
    const ends = now() + timeout;
    call.statedAge = 0;
    const reply = await this.ask(address, call, timeout, wait, stop, connect);
    if (!call.statedAge || reply.answer.error !== "malformed") return reply;
    if (call.statedAge > UNSTATED_AGE) {
      return { ...reply, status: 410, answer: KEY_EXPIRED };
    }
    throwIfCancelled(call, stop);
    call.isAgeRefused = true;
    return this.repeat(address, call, Math.max(1, ends - now()), wait, stop,
      connect);
  }

  /** Tries another member in the background, without a query. Later reads go
   *  there if that member can read quickly, and is not slow too.
   *  @param {string} slow @param {number} timeout */
  async maybeLeaveSlow(slow, timeout) {
    const others = this.addresses.filter((address) => address !== slow);
    if (!others[0] || slow !== this.first.reader || now() < this.trialAt) {
      return;
    }
    this.trialAt = now() + TRIAL_PAUSE;
    const other = others[++this.trialTurn % others.length];
    const most = Math.min(TRIAL, timeout / 3);
    /** @param {string} address @param {string} path */
    const get = (address, path, parameters = "") => this.run([], (stop) =>
      this.ask(address, { path, parameters, body: "", queue: "",
        isBackground: true }, most, 0, stop)).then((got) => got.answer.result);
    const status = await get(other, "/health", "&linear")
      && await get(other, "/status");
    if (status && !status.slow) this.first.reader = other;
  }

  /** If the follower has served in the place of a 'leader', tries that leader
   *  now and then, in the background.
   *  @param {string} follower @param {number} timeout */
  async maybeReturn(follower, timeout, leader = "") {
    // A balancer has chosen the leader, but only this time.
    if (!leader && this.forwarders.has(follower)) return;
    if (this.forwarders.get(follower) !== leader) {
      this.forwarders.clear(); // this leader may be in reach
    } else if (now() >= this.probeAt) {
      this.probeAt = now() + PROBE_PAUSE;
      const { status } = await this.run([], (stop) => this.ask(leader,
        { path: "/health", parameters: "&leader", body: "", queue: "",
          isBackground: true }, timeout / 3, 0, stop));
      if (status !== 200) return;
      this.first.leader = leader;
      this.forwarders.clear();
    }
  }

  /** See "When to connect again" in docs/reference/protocol.md.
   *  @param {string} address @param {Call} call @param {Reply} reply
   *  @param {boolean} isLate */
  maybeReconnect(address, call, reply, isLate) {
    const { status, socket } = reply, pool = this.pool(address);
    const kind = call.path === "/propose" ? "write" : call.read ?? "linear";
    let gap; // the least time since the client has last left any address
    if (status === 504 && isLate || status >= 500 && pool.ips.length > 1) {
      gap = 0;
    } else if (REFUSALS.includes(reply.answer.error)) {
      const since = this.refusedAt.get(kind) ?? now();
      this.refusedAt.set(kind, since);
      call.refusedAt ??= now();
      if (now() >= Math.min(since, call.refusedAt) + STAY) gap = STAY;
    } else if (status < 500) {
      this.refusedAt.delete(kind);
      call.refusedAt = undefined;
      const isSlow = reply.isSlow
        && (reply.servedFor || this.addresses.every((one) => one === address));
      if (isSlow && pool.ips.length > 1) {
        gap = STAY_SLOW;
      } else if (isSlow && now() >= this.leftSlowAt + STAY) {
        // At a balancer, a whole new pool would reach that member again.
        this.leftSlowAt = now();
        socket.destroy();
      }
    }
    if (gap === undefined || !socket || socket.isLeft) return;
    if (now() < this.leftAt + gap) return;
    this.leftAt = now();
    pool.leave(socket);
  }

  /** Returns a call's result. Its time in the queue counts only from the last
   *  answer on: a burst may take long, but an outage ends all of it.
   *  @param {Call} call @param {number} timeout @returns {Promise<any>} */
  async send(call, timeout, stop = new Stop(), wait = 0) {
    const began = now(), queue = this.queue(call), place = queue.join();
    call.onConnected = () => queue.onConnected(place);
    if (call.queue !== "wait") queue.excess++;
    const hasWindow = queue.size === CALLS_MAX && !call.isBackground;
    if (hasWindow) call.timeout = timeout;
    this.abandoned.delete(call);
    stop.onAbort = () => this.abandon(call, timeout);
    try {
      while (!place.isGiven && !stop.aborted) {
        // Unlike a lingering request, this timer keeps the process alive.
        await stop.pause(hasWindow ? TIMEOUT_MAX : Infinity, { place });
      }
      throwIfCancelled(call, stop);
      const waitEnds = began + wait;
      const due = Math.max(waitEnds, queue.answered) + timeout;
      if (queue.failure && now() >= due) {
        const { code, message, detail } = queue.failure;
        throw judged(call, new Failed(code, message, detail));
      }
      const least = now() < queue.lateUntil ? timeout : timeout / 3;
      const ends = Math.max(due, now() + least);
      const askAll = () =>
        new Route(this, call, place, stop, { timeout, waitEnds, ends }).run();
      if (call.isInSeries && !call.key) {
        return await this.inSeries(call, askAll);
      }
      return await askAll();
    } catch (error) {
      stop.onAbort();
      throw error;
    } finally {
      stop.onAbort = ignore;
      if (stop.aborted) queue.onLate();
      if (hasWindow) queue.window.onEnded(now() - began, stop.aborted);
      queue.leave(place);
    }
  }

  /** Gives a command the next key of a series. An unknown outcome ends the
   *  series, since a later key would replace the one that the caller repeats.
   *  @param {Call} call @param {() => Promise<any>} askAll */
  async inSeries(call, askAll) {
    // Clones of a process image share its idle series. So numbers follow the
    // clock, which keeps their keys apart, and an old series is dropped.
    const clock = seriesClock();
    let series = idleSeries.pop();
    if (!series || Math.abs(clock - series.number) > SERIES_IDLE) {
      series = { number: 0,
        stem: `luaraft-series-${crypto.randomBytes(16).toString("hex")}` };
    }
    series.number = Math.max(series.number + 1, clock); // at most 15 digits
    let key = `${series.stem}.${series.number}`, isCertain = true;
    if (call.ticket) key += `.${call.ticket}`;
    call.key = key;
    try {
      return await askAll();
    } catch (error) {
      isCertain = call.sent === undefined;
      if (!isCertain) new KeyHistory(this.addresses, key).note(call);
      throw error;
    } finally {
      if (isCertain && call.largeAt) {
        const forget = { path: "/forget", body: "null", key, queue: "" };
        await this.ask(call.largeAt, forget, FORGET, 0, new Stop());
      }
      if (isCertain) {
        this.abandoned.delete(call);
        call.key = undefined;
        idleSeries.push(series);
      }
    }
  }

  /** Sends a last command, even after close. Returns whether it ran.
   *  @param {any[]} command */
  tell(command) {
    return this.send({ path: "/propose", body: encode(command),
      queue: "farewell" }, FAREWELL).then(() => true, () => false);
  }
}
