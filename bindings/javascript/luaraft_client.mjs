// SPDX-License-Identifier: MIT
//
// A client of a luaraft cluster, over HTTP. The manual is docs/clients.md.
// It needs Node.js 18 and no package. Times are in milliseconds.

import { X509Certificate, createHash, randomUUID } from "node:crypto";
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import { hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import { performance } from "node:perf_hooks";
import { unescape } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";

const PAUSE = 100; // before members that have all failed are asked again
const POLL = 5000; // the longest wait at one member, which may fall silent
const FAREWELL = 3000; // the longest time to leave a line, or give a lock back
const TIMEOUT_MAX = 300000; // no command may be repeated after its key expires
const TRUSTED = 0.99; // the part of a ttl to rely on: clocks differ in speed
const LATE_MAX = 5; // how many leases may arrive nearly spent in one call
const SPARE_MAX = 16; // idle connections, and those that only watch a hold
const SOCKETS_MAX = 64; // to one member, for calls that may stand in a queue

// After these errors a later request may succeed.
const PASSING = ["busy", "closed", "disk_full", "diverged", "machine",
  "no_memory", "not_leader", "overloaded", "timeout", "too_stale", "unknown",
  "unreachable"];

const now = () => performance.now();

/** @param {number} ms @param {AbortSignal} [signal] ends it early */
const pause = (ms, signal, ref = true) =>
  sleep(ms, undefined, { signal, ref }).catch(() => {});

/** The base of this module's errors. */
export class RaftError extends Error {
  /** @param {string} code @param {string} message @param {any} [detail] */
  constructor(code, message, detail = {}) {
    super(message);
    this.name = new.target.name;
    this.code = code;
    this.detail = detail;
  }
}

/** The service has refused the call, with a code of its own. */
export class Refused extends RaftError {}

/** The events after a watch's position are gone: read the state again. */
export class PositionLost extends Refused {}

/** Nothing was applied; or, with apply_failed, the handler has an error. */
export class Failed extends RaftError {}

/** The command may have been applied. Repeat it only with this key. */
export class OutcomeUnknown extends RaftError {
  /** @param {{code: string, message: string, detail?: any}} error
   *  @param {string} key */
  constructor({ code, message, detail }, key) {
    super(code, message, detail);
    this.key = key;
  }
}

/** A lock or lease has ended before its callback. */
export class Lost extends RaftError {}

/** @param {any} error */
function isPassing(error) {
  return (error instanceof Failed || error instanceof OutcomeUnknown)
    && PASSING.includes(error.code);
}

// ---- values -----------------------------------------------------------------

const NUMBERS = new Map([["nan", NaN], ["inf", Infinity], ["-inf", -Infinity]]);

/** Returns the bytes or number that a map stands for, or else the value.
 *  @param {any} value */
function special(value) {
  if (!value || typeof value !== "object" || Object.keys(value).length !== 1) {
    return value;
  }
  const digits = value.$bytes;
  if (typeof digits === "string" && digits.length % 2 === 0
      && !/[^\da-f]/i.test(digits)) {
    return Buffer.from(digits, "hex");
  }
  return NUMBERS.has(value.$number) ? NUMBERS.get(value.$number) : value;
}

/** @param {any} value @returns {string} */
function encode(value) {
  if (value === undefined || value === null) return "null";
  if (["string", "boolean"].includes(typeof value)) {
    return JSON.stringify(value);
  }
  if (typeof value === "bigint" || Number.isSafeInteger(value)) {
    return String(value);
  }
  if (typeof value === "number") {
    for (const [name, number] of NUMBERS) {
      if (Object.is(value, number)) return `{"$number":"${name}"}`;
    }
    return value.toExponential();
  }
  if (value instanceof Uint8Array) {
    return `{"$bytes":"${Buffer.from(value).toString("hex")}"}`;
  }
  if (Array.isArray(value)) return `[${Array.from(value, encode).join()}]`;
  if (typeof value.toJSON === "function") return encode(value.toJSON());
  if (Object.prototype.toString.call(value) !== "[object Object]"
      || special(value) !== value) {
    throw new TypeError(`${String(value)} would not arrive as it is`);
  }
  const pairs = Object.entries(value).filter((pair) => pair[1] !== undefined);
  return `{${pairs.map((pair) => pair.map(encode).join(":")).join()}}`;
}

/** JSON.parse would round large integers, so they pass it as marked strings.
 *  @param {string} text */
function decode(text) {
  const mark = randomUUID();
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][-+.\de]*/g,
    (token) => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token))
      ? `"${mark}${token}"` : token);
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(mark)
      ? BigInt(value.slice(mark.length)) : special(value));
}

/** @param {number} ttl */
function micros(ttl) {
  if (!(Number.isFinite(ttl) && ttl >= 10)) {
    throw new RangeError(`ttl: expected 10 milliseconds or more, got ${ttl}`);
  }
  return Math.ceil(ttl * 1000);
}

/** @param {number} ms */
const duration = (ms) => `${Math.max(1, Math.ceil(ms))}ms`;

/** @param {number} wait */
function endOf(wait) {
  if (typeof wait !== "number" || Number.isNaN(wait)) {
    throw new TypeError(`wait: expected milliseconds, got ${wait}`);
  }
  return now() + wait;
}

// ---- requests ---------------------------------------------------------------

/** @param {string} path @returns {tls.ConnectionOptions} */
function readTls(path) {
  if (fs.statSync(path).isDirectory()) {
    const names = fs.readdirSync(path);
    let found = names.filter((name) => /^client-.*\.crt$/.test(name));
    if (found.length === 0) found = names.filter((name) => name === "tls.crt");
    if (found.length !== 1) {
      throw new TypeError(`${path}: expected one client's certificate, got `
        + `${found.length}; name the file`);
    }
    path = join(path, found[0]);
  }
  const cert = fs.readFileSync(path), crl = join(dirname(path), "revoked.crl");
  const cluster = /URI:urn:luaraft:[^:]+:/.exec(
    new X509Certificate(cert).subjectAltName || "");
  if (!cluster) {
    throw new TypeError(`${path}: expected a URI urn:luaraft:CLUSTER:...`);
  }
  const prefix = `${unescape(cluster[0])}member:`;
  return {
    cert, minVersion: "TLSv1.3", rejectUnauthorized: true,
    key: fs.readFileSync(path.replace(/\.[^./]*$/, ".key")),
    ca: fs.readFileSync(join(dirname(path), "ca.crt")),
    crl: fs.existsSync(crl)
      ? fs.readFileSync(crl, "latin1").split(/(?<=END X509 CRL-+\s)(?=-)/) : [],
    // A member is known by its URI, whatever its host.
    checkServerIdentity: (_, { subjectaltname = "" }) =>
      subjectaltname.split(", ").some((uri) => unescape(uri).startsWith(prefix))
        ? undefined : new Error(`expected the ${prefix}ID`),
  };
}

/** Throws if a service has refused. A member of 0.1.0 says so, and when to try
 *  again, only in the text.
 *  @param {RaftError} error */
function throwRefusal(error) {
  const found = /^refused\((\w+)\): (.*?)(?: \[retry_ms=(\d+)\])?$/s
    .exec(error.message);
  if (error.code !== "apply_failed" || !found) return;
  const [, code, text, retry] = found;
  if (retry) error.detail.retry_ms = Number(retry);
  const Kind = code === "position_lost" ? PositionLost : Refused;
  throw new Kind(code, text, error.detail);
}

/**
 * A command or question. A command without a key is safe to repeat.
 * @typedef {object} Call
 * @property {string} path
 * @property {string} body
 * @property {string} [key]
 * @property {Record<string, string>} [parameters]
 * @property {boolean} [isUrgent] it never waits for a free connection
 * @property {boolean} [isBackground] it does not keep the process alive
 * @property {number} [sent] when the first request that may have taken effect
 *   was sent
 */

/** Sends calls to the member that answers. */
class Members {
  /** @param {string[]} addresses @param {string} [tlsPath] */
  constructor(addresses, tlsPath) {
    this.addresses = addresses;
    this.first = addresses[0];
    this.tlsPath = tlsPath;
    this.isClosed = false;
    this.watchers = 0;
    /** @type {Map<AbortController, Promise<unknown>>} */
    this.running = new Map();
    this.agents = [SOCKETS_MAX, Infinity].map((maxSockets) => Object.assign(
      new http.Agent({ keepAlive: true, maxSockets,
        maxFreeSockets: SPARE_MAX }),
      { createConnection: this.connect.bind(this) }));
  }

  /** @param {{host: string, port: number}} to */
  connect({ host, port }) {
    if (!this.tlsPath) return net.connect({ host, port });
    try { // The files may have been renewed.
      return tls.connect({ host, port, ...readTls(this.tlsPath) });
    } catch (error) {
      return new net.Socket().destroy(/** @type {Error} */ (error));
    }
  }

  /** Runs a task with a signal that follows the given ones and close().
   *  @template T @param {(AbortSignal | undefined)[]} signals
   *  @param {(signal: AbortSignal) => Promise<T>} task */
  async run(signals, task) {
    if (this.isClosed) throw new Failed("cancelled", "the client is closed");
    const stop = new AbortController();
    const given = signals.flatMap((signal) => signal || []);
    const follow = () => given.forEach((signal) => {
      if (signal.aborted) stop.abort(signal.reason);
    });
    follow();
    given.forEach((signal) => signal.addEventListener("abort", follow));
    try {
      const promise = task(stop.signal);
      this.running.set(stop, promise);
      return await promise;
    } finally {
      this.running.delete(stop);
      given.forEach((signal) => signal.removeEventListener("abort", follow));
    }
  }

  /** Makes one request. Without a response, it returns the status that a member
   *  would: 503 if nothing was done, and else 504.
   *  @param {string} address @param {Call} call @param {number} timeout
   *  @param {number} wait @param {AbortSignal} [signal]
   *  @returns {Promise<{status: number, answer: any, location?: string}>} */
  ask(address, call, timeout, wait, signal) {
    const parameters = new URLSearchParams(call.parameters);
    parameters.set("timeout", duration(timeout));
    if (wait > 0) parameters.set("wait", duration(wait));
    const request = http.request(`http://${address}${call.path}?${parameters}`,
      { method: "POST", agent: this.agents[Number(call.isUrgent || wait > 0)],
        headers: { "Content-Type": "application/json" } });
    if (call.key) {
      request.setHeader("Idempotency-Key",
        Buffer.from(`"${call.key}"`).toString("latin1"));
    }
    return new Promise((settle) => {
      let status = 503, code = "unreachable";
      /** @param {any} error */
      const fail = (error) => {
        const socket = /** @type {tls.TLSSocket?} */ (request.socket);
        if (socket && socket.authorizationError
            || /ALERT_.*(CERTIFICATE|UNKNOWN_CA)/.test(error.code)) {
          [status, code] = [503, "denied"];
        }
        finish({ status, answer: { error: code, message: error.message } });
        request.destroy();
      };
      const giveUp = () => fail(new Error("no answer"));
      const timer = setTimeout(giveUp, timeout + wait);
      /** @param {{status: number, answer: any, location?: string}} reply */
      const finish = (reply) => {
        clearTimeout(timer);
        if (signal) signal.removeEventListener("abort", giveUp);
        settle(reply);
      };
      const write = () => {
        if (request.destroyed || !request.socket || request.socket.destroyed) {
          return;
        }
        if (call.sent === undefined || !call.key) call.sent = now();
        [status, code] = [504, "unknown"];
        request.end(Buffer.from(call.body));
      };
      if (call.isBackground) timer.unref();
      if (signal) signal.addEventListener("abort", giveUp);
      request.on("error", fail).on("socket", (socket) => {
        if (call.isBackground) socket.unref();
        if (!socket.connecting) write();
        else socket.once(this.tlsPath ? "secureConnect" : "connect", write);
      }).on("response", (response) => {
        let text = "";
        const { statusCode = 0, headers: { location } } = response;
        response.setEncoding("utf8").on("data", (part) => (text += part));
        response.on("error", fail).on("end", () => {
          let answer;
          try {
            answer = Object(decode(text));
          } catch {
            answer = {};
          }
          if ((statusCode === 200 ? "result" : "error") in answer) {
            finish({ status: statusCode, answer, location });
          } else {
            fail(new Error(`expected a member, got status ${statusCode}`));
          }
        });
      });
    });
  }

  /** Asks one member after the other, and returns the result.
   *  @param {Call} call @param {number} timeout @param {AbortSignal} [signal]
   *  @returns {Promise<any>} */
  async send(call, timeout, signal, wait = 0) {
    const waitEnds = now() + wait, ends = waitEnds + timeout;
    const count = this.addresses.length;
    let address = this.first, turn = this.addresses.indexOf(address);
    /** @type {Map<string, Failed>} */
    const errors = new Map();
    /** @param {RaftError} error */
    const judged = (error) => call.key && call.sent !== undefined
      ? new OutcomeUnknown(error, call.key) : error;
    for (let attempt = 1; ; attempt++) {
      if (signal && signal.aborted) {
        const error = judged(new Failed("cancelled", "the call is cancelled"));
        throw error instanceof OutcomeUnknown ? error : signal.reason;
      }
      const earlier = call.sent;
      const { status, answer, location = "" } = await this.ask(address, call,
        Math.max(1, Math.min(timeout / 3, ends - now())),
        Math.max(0, waitEnds - now()), signal);
      if (status === 200) return answer.result;
      if (![410, 500, 504].includes(status)) call.sent = earlier;
      if (["apply_failed", "conflict"].includes(answer.error)) {
        call.sent = undefined; // earlier requests have had the same fate
      }
      const error = new Failed(answer.error, answer.message, answer.detail);
      throwRefusal(error);
      if (status < 500 && status !== 307 && status !== 408) throw judged(error);
      if (signal && signal.aborted) continue;
      errors.set(address, error);
      const isRoundOver = attempt % (count + 1) === 0;
      address = location.split("/")[2];
      if (!address || isRoundOver) address = this.addresses[++turn % count];
      this.first = address;
      if (isRoundOver) await pause(PAUSE, signal, !call.isBackground);
      const denied = [...errors.values()].filter((e) => e.code === "denied");
      if (now() >= ends || denied.length > count / 2) break;
    }
    /** @param {Failed} error */
    const rank = (error) =>
      [...PASSING.slice(0, -1), "denied", "unreachable"].indexOf(error.code);
    const [best] = [...errors.values()].sort((a, b) => rank(a) - rank(b));
    const text = [...errors].map(([at, e]) => `${at}: ${e.message}`).join("; ");
    throw judged(new Failed(best.code, text, best.detail));
  }

  /** Sends a last command, even after close. Returns whether it ran.
   *  @param {any[]} command */
  tell(command) {
    return this.send({ path: "/propose", body: encode(command),
      isUrgent: true }, FAREWELL).then(() => true, () => false);
  }
}

// ---- what is held for a time ------------------------------------------------

/** A lock, lease or job. It renews itself while the event loop runs. */
export class Hold {
  /** @param {Client} client @param {number} ttl
   *  @param {{renew: any[], release: any[], question?: any[],
   *    isKept?: (answer: any) => boolean}} terms the service's requests; the
   *    question waits while it is held */
  constructor(client, ttl, terms) {
    this._client = client;
    this._members = client._members;
    this._ttl = ttl;
    this._terms = { isKept: Boolean, ...terms };
    this._ends = 0;
    this._isReleased = false;
    this._stop = new AbortController();
    /** Is aborted when it is lost or given back. */
    this.signal = this._stop.signal;
  }

  /** For how many milliseconds it is still surely held. */
  get left() {
    if (this.signal.aborted || this._members.isClosed) return 0;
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

  _end() {
    this._stop.abort(new Lost("lost", "it is no longer held"));
  }

  /** @template T @param {(hold: this) => T} callback */
  async _use(callback) {
    // The callback may be waiting for nothing but the signal.
    const alive = setInterval(() => {}, POLL);
    this.signal.addEventListener("abort", () => clearInterval(alive));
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

  /** @param {number} timeout @param {AbortSignal} signal */
  async _renew(timeout, signal, isBackground = true) {
    const call = { path: "/propose", body: encode(this._terms.renew),
      isUrgent: true, isBackground };
    if (!await this._members.send(call, timeout, signal)) this._ends = 0;
    else if (this.held || !isBackground) this._countFrom(call);
  }

  /** Returns whether enough is left to hand it to the program.
   *  @param {Call} call @param {AbortSignal} signal */
  async _start(call, signal) {
    this._countFrom(call);
    if (this.left < this._ttl / 3) {
      await this._renew(this._client.timeout, signal, false).catch(() => {});
    }
    if (signal.aborted || this.left < this._ttl / 3) return false;
    this._members.run([this.signal], (stop) => this._keep(stop));
    return true;
  }

  /** Waits, and notices if another client ends it meanwhile.
   *  @param {number} idle @param {AbortSignal} signal */
  async _rest(idle, signal) {
    const members = this._members, { question, isKept } = this._terms;
    if (!question || members.watchers >= SPARE_MAX) {
      return pause(idle, signal, false);
    }
    const ends = now() + idle;
    members.watchers++;
    const answer = await members.send(
      { path: "/query", body: encode(question), isBackground: true },
      Math.min(this._ttl / 6, this._client.timeout), signal, idle,
    ).finally(() => members.watchers--);
    if (!isKept(answer)) {
      this._ends = 0;
    } else if (now() < ends) { // a user's own question may not wait
      await pause(Math.min(PAUSE, ends - now()), signal, false);
    }
  }

  /** @param {AbortSignal} signal */
  async _keep(signal) {
    while (this.held) {
      const idle = this.left - this._ttl * 2 / 3;
      try {
        if (idle > 0) {
          await this._rest(Math.min(idle, POLL), signal);
        } else {
          await this._renew(Math.min(this.left, this._client.timeout), signal);
        }
      } catch {
        await pause(Math.min(PAUSE, this.left), signal, false);
      }
    }
    this._end();
  }
}

export class Lock extends Hold {
  /** @param {Client} client @param {number} ttl @param {string} name
   *  @param {number} token */
  constructor(client, ttl, name, token) {
    super(client, ttl, { renew: ["renew", name, token, micros(ttl)],
      release: ["release", name, token], question: ["holder", name, token],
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
      release: ["lease.revoke", id], question: ["lease.lives", id] });
    this.id = id;
  }

  /** Sets a key of this lease, and returns the new revision.
   *  @param {string} key @param {any} value @returns {Promise<number>} */
  set(key, value) {
    return this._client.propose(["set", key, value, { lease: this.id }])
      .catch((error) => {
        if (error.code === "lease_ended") this._end();
        throw error;
      });
  }
}

/** A callback's return finishes it, and an error gives it back. */
export class Job extends Hold {
  /** An earlier library has no receipts.
   *  @param {Client} client @param {number} ttl
   *  @param {{id: number, attempt: number, value: any, receipt?: any}} job */
  constructor(client, ttl, { id, attempt, value = null, receipt = id }) {
    super(client, ttl, { renew: ["extend", receipt, attempt, micros(ttl)],
      release: ["extend", receipt, attempt, 0] });
    this.id = id;
    this.attempt = attempt;
    this.value = value;
    this._receipt = receipt;
  }

  /** Deletes the job, and returns whether it still existed.
   *  @returns {Promise<boolean>} */
  done() {
    this._isReleased = true;
    this._end();
    return this._members.send({ path: "/propose", key: randomUUID(),
      body: encode(["done", this._receipt]) }, this._client.timeout);
  }

  async _finish() {
    await this.done();
  }
}

/** @typedef {{position: string, index: number, value: any}} Event */
/** @typedef {{after?: string, prefix?: string, signal?: AbortSignal,
 *    onContact?: (hasContact: boolean) => void}} WatchOptions */

/** Iterates over the events of a topic. */
export class Watch {
  /** @param {Client} client @param {string} topic @param {string} position
   *  @param {WatchOptions} options */
  constructor(client, topic, position, options) {
    /** A watch that starts after it gets the events that are still to come. */
    this.position = position;
    this._stop = new AbortController();
    this._terms = { ...options, client, topic };
  }

  /** Ends the iteration. */
  close() {
    this._stop.abort();
  }

  /** @returns {AsyncGenerator<Event, void>} */
  async *[Symbol.asyncIterator]() {
    const { client, topic, prefix, signal, onContact = () => {} } = this._terms;
    const members = client._members;
    const isOver = () => {
      if (signal) signal.throwIfAborted();
      return this._stop.signal.aborted || members.isClosed;
    };
    for (let hasContact = true; !isOver();) {
      const call = { path: "/query", parameters: { read: "follower" },
        body: encode(["events", topic, this.position, prefix]) };
      const answer = await members.run([signal, this._stop.signal], (stop) =>
        members.send(call, client.timeout, stop, hasContact ? POLL : 0),
      ).catch((error) => {
        if (!isOver() && !isPassing(error)) throw error;
      });
      if (!isOver() && hasContact !== Boolean(answer)) {
        hasContact = !hasContact;
        onContact(hasContact);
      }
      if (!answer) continue;
      for (const event of answer.events) {
        if (isOver()) return;
        this.position = event.position;
        yield event;
      }
      this.position = answer.position;
    }
  }
}

// ---- the client -------------------------------------------------------------

/** The signal cancels the wait, and not what was got.
 *  @typedef {{ttl?: number, wait?: number, signal?: AbortSignal}} Terms */

export class Client {
  /**
   * @param {string | string[]} [addresses] HOST:PORT, in a list or with commas;
   *   default: LUARAFT_TO
   * @param {object} [options]
   * @param {string} [options.tls] a folder of certificates, or a client's .crt
   *   in it; default: LUARAFT_TLS
   * @param {number} [options.timeout] of a call, beyond its wait. A member that
   *   does not answer gets a third of it
   */
  constructor(addresses = process.env.LUARAFT_TO || "",
    { tls = process.env.LUARAFT_TLS, timeout = 10000 } = {}) {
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
    if (tls) readTls(tls);
    this.timeout = timeout;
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
    for (const agent of members.agents) {
      Object.values(agent.freeSockets).flat().forEach((idle) => {
        if (idle) idle.destroy();
      });
    }
  }

  /** Applies a command once, and returns its result. With 'wait', a service's
   *  command waits until it is ready. 'key' is the idempotency key, by default
   *  a new one.
   *  @param {any} command
   *  @param {{wait?: number, key?: string, signal?: AbortSignal}} [options]
   *  @returns {Promise<any>} */
  async propose(command, { wait, key, signal } = {}) {
    if (key !== undefined
        && !(/^\P{Cc}+$/u.test(key) && Buffer.byteLength(key) <= 255)) {
      throw new TypeError(`key: expected 1 to 255 bytes of text: "${key}"`);
    }
    const used = key || randomUUID(), body = encode(command);
    try {
      return await this._members.run([signal], async (stop) => {
        if (wait !== undefined) {
          return (await this._waitInLine(body, endOf(wait), used, stop)).result;
        }
        return this._members.send({ path: "/propose", body, key: used },
          this.timeout, stop);
      });
    } catch (error) {
      // An earlier call with the caller's key may have been applied.
      if (error instanceof OutcomeUnknown || key && error instanceof Failed
          && [...PASSING, "cancelled", "denied"].includes(error.code)) {
        throw new OutcomeUnknown(error, used);
      }
      throw error;
    }
  }

  /** Returns the answer. With 'wait', a question may wait for a change.
   *  @param {any} question
   *  @param {{wait?: number, read?: "linear" | "lease" | "follower" | "stale",
   *    maxAge?: number, signal?: AbortSignal}} [options]
   *  @returns {Promise<any>} */
  async query(question, { wait = 0, read = "linear", maxAge, signal } = {}) {
    /** @type {Record<string, string>} */
    const parameters = { read }, ends = endOf(wait);
    if (maxAge !== undefined) parameters.max_age = duration(maxAge);
    const call = { path: "/query", body: encode(question), parameters };
    return this._members.run([signal], async (stop) => {
      for (;;) {
        const began = now();
        try {
          const answer = await this._members.send(call, this.timeout, stop,
            Math.max(0, Math.min(ends - began, POLL)));
          // An answer at the end of a poll may be that nothing happened.
          if (now() >= ends || now() - began < 0.9 * POLL) return answer;
        } catch (error) {
          if (now() >= ends || !isPassing(error)) throw error;
        }
      }
    });
  }

  /** Waits for a lock, which 'count' clients may hold at once. With a callback,
   *  it gives the lock back afterwards, and returns the callback's result.
   *  @template [T=Lock] @param {string} name
   *  @param {Terms & {owner?: string, count?: number}} [options]
   *  @param {(lock: Lock) => T | Promise<T>} [callback]
   *  @returns {Promise<T>} */
  async lock(name, options = {}, callback) {
    const { ttl = 10000, count = 1 } = options;
    const { owner = `${hostname()}:${process.pid}` } = options;
    const command = count === 1 ? ["acquire", name, owner, micros(ttl)]
      : ["acquire_slot", name, owner, micros(ttl), count];
    return this._obtain(command, options,
      (token) => new Lock(this, ttl, name, token), callback);
  }

  /** Returns a new lease of the store; or takes a callback, as lock does.
   *  @template [T=Lease]
   *  @param {{ttl?: number, signal?: AbortSignal}} [options]
   *  @param {(lease: Lease) => T | Promise<T>} [callback]
   *  @returns {Promise<T>} */
  async lease(options = {}, callback) {
    const { ttl = 10000 } = options;
    return this._obtain(["lease.grant", micros(ttl)], options,
      (id) => new Lease(this, ttl, id), callback, 0);
  }

  /** Waits for the oldest free job of a queue; it takes a callback too.
   *  @template [T=Job] @param {string} queue @param {Terms} [options]
   *  @param {(job: Job) => T | Promise<T>} [callback] @returns {Promise<T>} */
  async take(queue, options = {}, callback) {
    const { ttl = 30000 } = options;
    return this._obtain(["take", queue, micros(ttl)], options,
      (job) => new Job(this, ttl, job), callback);
  }

  /** Follows the events after a position, or from now on. It outlasts an
   *  outage, and calls onContact(false) and onContact(true) around it.
   *  @param {string} topic @param {WatchOptions} [options] */
  async watch(topic, options = {}) {
    const after = options.after || (await this.query(["events", topic],
      { signal: options.signal })).position;
    return new Watch(this, topic, after, options);
  }

  /** @template {Hold} H @param {any[]} command @param {Terms} options
   *  @param {(result: any) => H} make @param {(hold: H) => any} [callback]
   *  @returns {Promise<any>} */
  async _obtain(command, options, make, callback, usualWait = Infinity) {
    if (typeof options === "function") {
      throw new TypeError("expected options, such as {}, before the callback");
    }
    const { wait = usualWait, signal } = options, ends = endOf(wait);
    const got = await this._members.run([signal], async (stop) => {
      for (let late = 0; late < LATE_MAX; late++) {
        const { result, call } = await this._waitInLine(encode(command), ends,
          randomUUID(), stop, make);
        const hold = make(result);
        if (await hold._start(call, stop)) return hold;
        await hold.release();
      }
      throw new Failed("timeout", "the cluster is too slow for this ttl");
    });
    return callback ? got._use(callback) : got;
  }

  /** Returns the result and its attempt; for the steps see docs/services.md. A
   *  call that is repeated with its key makes the same attempts, and gets their
   *  first answers.
   *  @param {string} text @param {number} ends @param {string} key
   *  @param {AbortSignal} signal @param {(result: any) => Hold} [make] */
  async _waitInLine(text, ends, key, signal, make) {
    const stem = createHash("sha256").update(key).digest("hex");
    let ticket, call;
    try {
      for (let attempt = 2; ; attempt++) {
        call = /** @type {Call} */ ({ path: "/propose", key, isUrgent: !!ticket,
          body: `["line.try",${text},${encode(ticket)}]` });
        const answer = await this._try(call, ends, signal, Boolean(make));
        const { result = null } = answer;
        if (!answer.ticket) return { result, call };
        [ticket, key, call] = [answer.ticket, `${stem}-${attempt}`, undefined];
        while (!await this.query(["line.turn", ticket],
          { wait: ends - now(), signal })) {
          if (now() >= ends) {
            throw new Refused("not_ready", "the wait has ended");
          }
        }
      }
    } catch (error) {
      await this._leave(call, ticket, make);
      throw make && signal.aborted ? signal.reason : error;
    }
  }

  /** @param {Call} call @param {number} ends @param {AbortSignal} signal
   *  @param {boolean} mayRunTwice */
  async _try(call, ends, signal, mayRunTwice) {
    for (;;) {
      try {
        return Object(await this._members.send(call, this.timeout, signal));
      } catch (error) {
        if (now() >= ends || !isPassing(error)) throw error;
        if (call.sent !== undefined && !mayRunTwice) throw error;
      }
    }
  }

  /** An attempt without an answer may have got a ticket, or the lock.
   *  @param {Call} [call] @param {string} [ticket]
   *  @param {(result: any) => Hold} [make] */
  async _leave(call, ticket, make) {
    if (call && call.sent !== undefined) {
      const answer = await this._members.send(call, FAREWELL)
        .then(Object, () => ({ ticket }));
      ticket = answer.ticket;
      if (make && "result" in answer) await make(answer.result).release();
    }
    if (ticket) await this._members.tell(["line.leave", ticket]);
  }
}
