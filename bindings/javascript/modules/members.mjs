// SPDX-License-Identifier: MIT
//
// members.mjs - sends a call to a cluster's members, until it has its outcome.

import crypto from "node:crypto";
import http from "node:http";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers"; // a test may fake the global one
import { firstSent, isFinal, isFromMember, isFromProxy, judged, stateAge,
  throwIfCancelled, throwRefusal, toReply } from "./calls.mjs";
import { now } from "./clock.mjs";
import { BATCH_BYTES, BATCH_PAUSE, CALLS_MAX, FAREWELL, FORGET, GRACE, LINGER,
  MAY_BE_APPLIED, PASSING, PAUSE, PROBE_PAUSE, RESULT_MAX, STAY, TIMEOUT_MAX,
  ignore } from "./constants.mjs";
import { KeyHistory, seriesClock } from "./key_ages.mjs";
import { Failed } from "./errors.mjs";
import { Pool, resetOnClose } from "./pool.mjs";
import { Queue } from "./queue.mjs";
import { Stop, follow } from "./stop.mjs";
import { readTls, tlsOptions } from "./tls.mjs";
import { decode, duration, encode, sizeOf } from "./values.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./queue.mjs").Place} Place */
/** @typedef {import("./calls.mjs").Reply} Reply */

const LINGERING_MAX = 8; // such requests of one client
const PIECE = 2 ** 18; // characters of a large body that are written at once

// After these, a command may succeed without the keys that it has carried.
const NOT_CARRIED = [400, 403, 413, 431];

const RENAMED = { error: "key_expired", message: "the certificate's name has "
  + "changed since the first attempt, whose outcome is unknown" };

/** The lingering requests of all clients. At an exit, the kernel would close
 *  their connections without a reset. @type {Set<Exchange>} */
const allLingering = new Set();
const closeLingering = () => allLingering.forEach((one) => one.close());

/** A member refuses a body that is too large before it has arrived. Writing
 *  all of it first could outlast the timeout. @param {string} body */
function* piecesOf(body) {
  for (let at = 0, end; at < body.length; at = end) {
    end = at + PIECE;
    if (Number(body.codePointAt(end - 1)) > 0xffff) end++; // a surrogate pair
    yield Buffer.from(body.slice(at, end));
  }
}

/** One request, and its response. If it is given up, it lingers for a while,
 *  since the next call needs its connection. */
class Exchange {
  /** What to report if it ends now, without a response. */
  status = 503;
  code = "unreachable";
  isOver = false;
  isLingering = false;
  /** When it was written. */
  sent = NaN;
  received = 0;
  /** @type {(reply: Reply) => void} */
  settle = ignore;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  timer;

  /** The member gets a shorter timeout, so that it can still say that it has
   *  dropped the call.
   *  @param {Members} members @param {string} address @param {Call} call
   *  @param {number} timeout @param {number} wait */
  constructor(members, address, call, timeout, wait,
    carried = members.toCarry(call)) {
    this.members = members;
    this.address = address;
    this.call = call;
    this.timeout = timeout;
    this.wait = wait;
    this.began = now();
    this.queue = call.timeout ? members.queue(call) : undefined;
    this.load = this.queue ? this.queue.given + this.queue.lingering : 0;
    this.pool = members.pool(address);
    this.isGiven = members.addresses.includes(address);
    this.forwards = !call.isForAnyMember && members.forwarders.has(address);
    const most = Math.min(timeout, call.patience ?? Infinity);
    const granted = most - Math.min(GRACE, most / 4);
    this.heldFrom = this.began + wait + most / 2;
    let path = `${call.path}?timeout=${duration(granted)}`;
    if (call.parameters) path += call.parameters;
    if (wait > 0) path += `&wait=${duration(wait)}`;
    this.carried = carried;
    if (this.carried) path += "&cancel";
    this.request = http.request({ host: this.pool.host, port: this.pool.port,
      path, method: call.body ? "POST" : "GET", agent: this.pool,
      headers: this.headers() });
  }

  headers() {
    const { call, members } = this, { cluster } = members;
    /** @type {Record<string, string>} tracing libraries would damage a list */
    const headers = { "Host": this.address, "Content-Type": "application/json",
      "Accept-Encoding": "identity",
      "Content-Length": String(Buffer.byteLength(call.body)) };
    if (call.count) headers["Content-Type"] = "application/x-ndjson";
    if (call.count && call.path === "/propose") {
      headers["Luaraft-Batch-Bytes"] = String(BATCH_BYTES);
    }
    headers["Luaraft-Forward"] = this.forwards ? "1" : "0";
    if (call.key) {
      const key = call.isInSeries ? call.key
        : Buffer.from(call.key).toString("latin1"); // it may not be ASCII
      headers["Idempotency-Key"] = `"${key}"`;
    }
    if (["/propose", "/cancel"].includes(call.path)) {
      headers["Luaraft-Sender"] = `${members.id}.${++members.requests}`;
    }
    if (this.carried) headers["Luaraft-Cancel"] = this.carried.keys;
    if (cluster && !this.isGiven) headers["Luaraft-Cluster"] = cluster;
    return headers;
  }

  /** @param {Stop} stop @param {number} connect the time to get a connection
   *  @returns {Promise<Reply>} */
  run(stop, connect) {
    const { call, request, timeout } = this;
    /** @param {any} error */
    const fail = (error) => this.fail(error, stop);
    const close = () => this.fail(new Error("no answer"), stop, true);
    const giveUp = () => this.giveUp(stop);
    this.timer = setTimeout(giveUp, Math.ceil(timeout + this.wait));
    if (call.isBackground) this.timer.unref();
    if (connect < timeout) {
      setTimeout(() => this.code === "unreachable" && close(), connect).unref();
    }
    stop.wake = giveUp;
    request.on("error", fail).on("socket", (socket) => {
      if (call.isBackground || this.isLingering) socket.unref();
      if (!socket.connecting) return this.write();
      socket.once(this.pool.secure ? "secureConnect" : "connect",
        () => this.write());
    }).on("response", (response) => {
      /** @type {Buffer[]} */
      const parts = [], { socket, statusCode } = response;
      response.on("data", (part) => {
        parts.push(part);
        if (call.count && parts.length > 1) this.onProgress(part.length);
      });
      response.on("error", fail).on("end", () => {
        const bytes = parts.length === 1 ? parts[0] : Buffer.concat(parts);
        const reply = this.read(response, bytes, socket);
        if (reply) {
          this.noteResponse(reply, response.headers);
          this.finish(reply);
          if ("isLeft" in socket) socket.destroy();
        } else {
          fail(new Error(`expected a member, got status ${statusCode}`));
        }
      });
    });
    return new Promise((settle) => { this.settle = settle; });
  }

  write() {
    const { call, request } = this;
    if (request.destroyed || !request.socket || request.socket.destroyed) {
      return;
    }
    if (this.isLingering) return this.writeNothing();
    if (call.path === "/propose"
        && this.members.isRenamed(call, request.socket)) {
      // After this status, the calls of a batch go alone.
      this.settle({ status: 400, answer: RENAMED });
      call.onConnected?.();
      return this.close();
    }
    this.sent = now();
    if (call.path === "/propose") request.path += stateAge(call);
    if (call.sent === undefined || !call.key) call.sent = this.sent;
    call.sentTo = this.address;
    [this.status, this.code] = [504, "unknown"];
    if (call.lines) {
      const body = call.lines();
      request.setHeader("Content-Length", Buffer.byteLength(body)).end(body);
    } else if (call.body.length > PIECE) {
      Readable.from(piecesOf(call.body)).pipe(request);
    } else if (call.key && !call.isInSeries) {
      // With a string, Node.js would encode the headers again.
      request.end(Buffer.from(call.body));
    } else {
      request.end(call.body);
    }
    call.onConnected?.();
  }

  /** A batch whose response is arriving would not be faster a second time.
   *  @param {number} bytes */
  onProgress(bytes) {
    const { queue, call: { count = 1, timeout = 0 } } = this;
    this.received += bytes;
    if (queue) queue.bytes = Math.max(queue.bytes, this.received / count);
    if (!this.isLingering && now() + this.timeout < this.began + timeout) {
      this.timer?.refresh();
    }
  }

  /** Node.js keeps a connection only after a response. */
  writeNothing() {
    const { request } = this;
    this.timer?.refresh();
    Object.assign(request, { method: "GET", path: "/health?live" });
    request.removeHeader("Idempotency-Key");
    request.setHeader("Content-Length", 0).end();
  }

  /** Returns nothing if the response is not a member's.
   *  @param {http.IncomingMessage} response @param {Buffer} bytes
   *  @param {import("node:net").Socket} socket */
  read({ statusCode = 0, headers }, bytes, socket) {
    // The call may have gone on to another attempt.
    const call = this.isLingering ? { ...this.call } : this.call;
    let answer;
    try {
      answer = Object(decode(bytes.toString()));
    } catch {
      answer = {};
    }
    if (statusCode === 200 && !call.body) answer = { result: answer };
    call.status = statusCode;
    if (this.carried && NOT_CARRIED.includes(statusCode)) {
      this.members.hasReports = false;
      return { status: 503,
        answer: { error: "busy", message: "Luaraft-Cancel was refused" } };
    }
    if (call.body && this.sent > 0) {
      this.members.hasReports = "luaraft-queued" in headers;
    }
    if (!isFromMember(call, statusCode, answer)) return;
    if (statusCode === 200) {
      this.carried?.calls.forEach((one) => this.members.abandoned.delete(one));
    }
    if (this.isGiven && statusCode === 307) {
      this.members.cluster = String(headers["luaraft-cluster"] ?? "");
    }
    if (statusCode === 200 && call.path !== "/cancel" && this.sent > 0) {
      this.queue?.onAnswers(bytes.length, call.count ?? 1);
    }
    if (bytes.length > RESULT_MAX) call.largeAt = this.address;
    const hint = String(headers["luaraft-leader"] ?? "");
    return toReply(statusCode, answer, { socket, headers,
      location: statusCode < 300 ? "" : headers.location,
      servedFor: this.forwards ? hint.split("/")[2] ?? "" : undefined,
      isLate: now() > this.heldFrom });
  }

  /** Adapts the window to the member's report.
   *  @param {Reply} reply @param {http.IncomingHttpHeaders} headers */
  noteResponse({ status, isBusy, parts = [] }, headers) {
    const { queue, call: { timeout = 0 } } = this;
    if (!queue || Number.isNaN(this.sent) || this.call.path === "/cancel") {
      return;
    }
    const isUnserved = isBusy || parts.some((one) => one.isBusy)
      || this.isLingering && "luaraft-overloaded" in headers
        && (status >= 503 || parts.some((one) => one.status >= 503));
    if (!isUnserved && !isFinal(status)) return;
    const { window } = queue, took = now() - this.sent;
    const queued = Number(headers["luaraft-queued"]) || 0;
    let share = window.share(queued, took, timeout);
    // An unserved call has waited for all of its spare time.
    if (isUnserved) share = Math.max(share, 2);
    window.onReport(this.load, share, took);
    if (share > 1) {
      queue.onLate();
      queue.batchesFrom = queue.lateUntil = now() + BATCH_PAUSE;
    }
  }

  /** Lets the call go on at once. @param {Stop} stop */
  giveUp(stop) {
    if (this.isOver || this.isLingering) return;
    const { queue } = this;
    if (queue && stop.aborted) this.maybeLeaveSilent(queue);
    if (Number.isNaN(this.sent)) this.pool.onGivenUp(now() - this.began);
    this.report(new Error("no answer"), stop, true);
    if (this.mayLinger(stop)) this.linger(stop.aborted);
    else this.close();
  }

  /** Later calls begin at another member if this one has been silent for as
   *  long as an attempt may take, although no caller has waited that long.
   *  @param {Queue} queue */
  maybeLeaveSilent(queue) {
    const { call, pool, members: { addresses, first } } = this;
    if (queue.asked <= queue.answered) queue.asked = this.began;
    if (now() < queue.asked + Number(call.timeout) / 3) return;
    queue.asked = 0;
    pool.avoid(this.request.socket);
    pool.closeIdle();
    const role = call.isForAnyMember ? "reader" : "leader";
    const next = addresses.indexOf(first[role]) + 1;
    first[role] = addresses[next % addresses.length];
  }

  /** A closed connection ends a wait at the member. @param {Stop} stop */
  mayLinger({ aborted }) {
    const { members } = this;
    if (this.wait > 0 || members.isClosed) return false;
    if (aborted && this.mustTellMember()) return false;
    return members.lingering.size < LINGERING_MAX;
  }

  /** If other clients make even a lone query late, the member must change its
   *  order, and only a closed connection tells it that the caller has left. A
   *  new connection is spared, as its handshake may have caused the delay. */
  mustTellMember() {
    const window = this.queue?.window;
    return this.call.path === "/query" && this.load <= 1
      && this.request.reusedSocket && window?.callersGiveUp()
      && window.isNarrow();
  }

  /** If it has timed out and stays silent, the other connections are suspect.
   *  @param {boolean} isCancelled */
  linger(isCancelled) {
    const { request, members, queue } = this;
    this.isLingering = true;
    request.socket?.unref();
    clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      const { socket } = request;
      if (!isCancelled && this.sent > 0 && !Object(socket).isLeft) {
        this.pool.leave(socket);
      }
      this.close();
    }, LINGER).unref();
    members.lingering.add(this);
    if (allLingering.add(this).size === 1) process.on("exit", closeLingering);
    const closed = new Promise((resume) => request.on("close", resume));
    const end = closed.then(() => {
      members.lingering.delete(this);
      allLingering.delete(this);
      if (allLingering.size === 0) process.off("exit", closeLingering);
    });
    queue?.hold(end);
  }

  close() {
    this.isOver = true;
    clearTimeout(this.timer);
    const isEndedByClose = this.members.isClosed && !this.isLingering;
    if (this.request.destroyed) return; // its connection may be in the pool
    if (this.call.path === "/propose" && this.sent > 0 && !isEndedByClose) {
      resetOnClose(this.request.socket);
    }
    this.request.destroy();
  }

  /** @param {any} error @param {Stop} stop */
  fail(error, stop, isSilent = false) {
    if (this.isOver) return;
    if (!this.isLingering) this.report(error, stop, isSilent);
    this.close();
  }

  /** Gives the call a reply in place of a response.
   *  @param {any} error @param {Stop} stop @param {boolean} isSilent */
  report(error, stop, isSilent) {
    const { pool, request } = this;
    let { status, code } = this;
    const socket = /** @type {any} */ (request.socket);
    const isAccepted = socket?.sentName !== undefined;
    const isInHandshake = isAccepted && code === "unreachable";
    if (socket?.authorizationError
        || /^denied|ALERT_.*(CERTIFICATE|UNKNOWN_CA)/.test(error.code)) {
      [status, code] = [503, "denied"];
    }
    if (isInHandshake && !stop.aborted) {
      code = pool.onFailedHandshake(socket.sentName, code);
    }
    const hasNewName = isInHandshake && !pool.handshakes.has(pool.nextName);
    this.settle({ status, isSilent, socket: status === 504 ? socket : undefined,
      isClosed: isAccepted && !isSilent && !hasNewName && code !== "denied",
      answer: { error: code, message: error.message || error.code } });
    this.call.onConnected?.(); // or it has given up
    if (!stop.aborted) pool.avoid(socket);
  }

  /** @param {Reply} reply */
  finish(reply) {
    this.isOver = true;
    clearTimeout(this.timer);
    this.settle(reply);
  }
}

// After these statuses, the calls of a batch may succeed alone.
const NOT_IN_BATCH = [400, 403, 406, 413, 415];
const REFUSED = [...NOT_IN_BATCH, 422, 428]; // a proxy's check of body or key

// The status of a command whose result was too large for its batch.
const LEFT_OUT = 303;

/** One attempt of several like calls, in one request. */
class Batch {
  /** The calls that still wait for it.
   *  @type {Map<Call, (reply?: Reply) => void>} */
  calls = new Map();
  stop = new Stop();
  timeout = Infinity;

  /** Returns no reply if the call is cancelled, or must be sent alone.
   *  @param {Call} call @param {number} timeout @param {Stop} stop
   *  @returns {Promise<Reply | undefined>} */
  join(call, timeout, stop) {
    if (this.calls.size > 0) call.onConnected?.(); // it opens no connection
    this.timeout = Math.min(this.timeout, timeout);
    return new Promise((settle) => {
      this.calls.set(call, settle);
      stop.wake = () => {
        this.calls.delete(call);
        if (this.calls.size === 0) this.stop.abort(stop.reason);
        settle(undefined);
      };
    });
  }

  /** Returns the reply to a failed /cancel, which must go first.
   *  @param {Members} members @param {string} address */
  async send(members, address, connect = Infinity) {
    const [first] = this.calls.keys(), ends = now() + this.timeout;
    const whole = { ...first, key: undefined };
    let failure;
    if (this.calls.size > 1 && members.mustCancelBefore(whole)) {
      failure = await members.cancel(address, whole, this.timeout, this.stop,
        connect);
    }
    if (this.calls.size > 1 && !failure) {
      await this.ask(members, address, Math.max(1, ends - now()), connect);
    }
    return failure;
  }

  /** A call may be cancelled while the batch connects, and the leader keeps
   *  only the latest cancelled keys. It refuses {}.
   *  @param {Call} call @param {string} address */
  write(call, address) {
    if (!this.calls.has(call)) return "{}\n";
    call.sent ??= now(); // from now on, only /cancel can stop it
    call.sentTo = address;
    if (!call.key) return `{"query":${call.body}}\n`;
    return `{"key":${JSON.stringify(call.key)},"command":${call.body}}\n`;
  }

  /** Settles the calls, except those that may succeed alone.
   *  @param {Members} members @param {string} address @param {number} timeout
   *  @param {number} connect */
  async ask(members, address, timeout, connect) {
    const calls = [...this.calls.keys()], queue = members.queue(calls[0]);
    const earlier = calls.map(({ sent }) => sent);
    const whole = { ...calls[0], key: undefined, status: 0, largeAt: "",
      count: calls.length, doubtedAt: Math.min(...calls.map(firstSent)),
      lines: () => calls.map((call) => this.write(call, address)).join("") };
    // Nothing cancels a query at the member. So while callers give up, a first
    // attempt asks for its response, with the member's report, before it has
    // stopped lingering.
    if (whole.path === "/query" && !earlier.some(Boolean)
        && queue.window.callersGiveUp()) {
      whole.patience = Math.max(queue.window.patience, LINGER / 2);
    }
    const reply = await members.ask(address, whole, timeout, 0, this.stop,
      connect);
    const isRefused = REFUSED.includes(whole.status);
    if (isRefused) queue.batchesFrom = now() + PROBE_PAUSE;
    calls.forEach((call, i) => {
      const own = reply.parts?.[i] ?? reply, settle = this.calls.get(call);
      if (!settle) return;
      if (whole.largeAt && call.key && sizeOf(own.answer) > RESULT_MAX) {
        call.largeAt = address;
      }
      if ((isRefused ? REFUSED : NOT_IN_BATCH).includes(own.status)) {
        call.sent = earlier[i];
      } else if (own.status === LEFT_OUT) {
        call.isApplied = true;
      } else if (!isRefused) {
        this.calls.delete(call);
        settle(own);
      }
    });
  }
}

const HEADROOM = 1.1; // calls may arrive this much faster than their answers
const CROWDED = 1000; // the least pause after a member had no room for a wait
// The time to reach a leader, beyond two round trips, before asking a follower.
const FIRST_CONNECT = 150;
const CLOSED_PAUSE = 300; // between connections that are accepted and closed

// What a leader's address gives if it leads nowhere, or to another cluster.
const OUT_OF_REACH = ["denied", "not_leader", "unknown", "unreachable"];

/** The attempts of one call, at one member after the other. A busy leader is
 *  asked again, and gets twice the time of a silent member. */
class Route {
  attempts = 0;
  /** @type {Map<string, Failed>} the latest, by address */
  errors = new Map();
  /** @type {Record<string, number>} */
  tries = {};
  isOverloaded = false;
  /** The follower to ask if 'address' is out of reach. */
  namedBy = "";
  /** The time for a connection to a leader that was named. */
  connect = Infinity;
  /** Of that time, while no follower can forward. */
  growth = 1;

  /** @param {Members} members @param {Call} call @param {Place} place
   *  @param {Stop} stop
   *  @param {{timeout: number, waitEnds: number, ends: number}} times */
  constructor(members, call, place, stop, { timeout, waitEnds, ends }) {
    this.members = members;
    this.call = call;
    this.place = place;
    this.stop = stop;
    this.timeout = timeout;
    this.waitEnds = waitEnds;
    this.ends = ends;
    this.queue = members.queue(call);
    /** @type {"reader" | "leader"} */
    this.role = call.isForAnyMember ? "reader" : "leader";
    this.address = members.first[this.role];
    this.turn = members.addresses.indexOf(this.address);
  }

  /** Returns the call's result. @returns {Promise<any>} */
  async run() {
    const { call, stop, queue, timeout } = this, { answered } = queue;
    for (;;) {
      throwIfCancelled(call, stop);
      const earlier = call.sent, began = now();
      const reply = await this.attempt(began), { status, answer } = reply;
      const isBusy = this.noteLoad(reply, began);
      this.noteLeader(reply, isBusy);
      if (status === 200) return answer.result;
      const error = this.errorOf(reply, earlier);
      if (stop.aborted || this.maybeUseFollower()) continue;
      this.errors.set(this.address, error);
      this.isOverloaded ||= isBusy;
      if (isBusy && this.ends - now() < Math.min(GRACE, timeout / 4)) break;
      if (isBusy && this.role === "leader") continue;
      this.moveOn(reply, began);
      await this.rest(reply, isBusy);
      if (call.queue === "wait") await this.queueAgain();
      if (now() >= this.ends || this.isDenied()) break;
    }
    const failure = this.failure();
    if (queue.answered === answered) queue.failure = failure;
    throw judged(call, failure);
  }

  /** @param {number} began */
  attempt(began) {
    const { members, connect } = this;
    let share = this.timeout / 3;
    if (this.role === "leader" && began < members.busyUntil) share *= 2;
    share += Math.min(GRACE, share / 3);
    // A second attempt would only cost a connection.
    if (began < this.queue.lateUntil) share = Math.max(share, LINGER);
    this.attempts++;
    this.connect = Infinity;
    return members.attempt(this.address, this.call,
      Math.max(1, Math.min(share, this.ends - began)),
      Math.max(0, this.waitEnds - began), this.stop, connect);
  }

  /** Learns how fast the member is, and returns whether it is overloaded.
   *  @param {Reply} reply @param {number} began */
  noteLoad(reply, began) {
    const { members, call, queue, role, timeout } = this, { status } = reply;
    const took = now() - Math.max(began, this.waitEnds);
    const pool = members.pool(this.address);
    if (status < 500) pool.quickest = Math.min(pool.quickest, now() - began);
    if (reply.isBusy) members.overloadedAt[role] = now();
    const isBusy = reply.isBusy
      || status === 504 && members.overloadedAt[role] > began;
    if (isBusy || status === 200 && took > timeout / 3) {
      queue.onLate();
      if (role === "leader") members.busyUntil = now() + timeout;
    }
    if (!isBusy && !this.stop.aborted) {
      // The query that watches a brief hold has hardly any timeout. After a
      // brief silence, the request lingers, and decides later.
      const isBrief = call.queue === "holder" || reply.isSilent;
      const least = Math.max(timeout / 6, isBrief ? STAY : 0);
      const beginsOverload = reply.isHeld && role === "leader"
        && members.forwarders.size === 0
        && queue.answered > began - timeout / 3;
      const isLate = took > least && !beginsOverload && now() > queue.lateUntil;
      members.maybeReconnect(this.address, call, reply, isLate);
    }
    if (isFinal(status)) {
      queue.answered = now();
      queue.failure = undefined;
      call.closings = 0;
      queue.excess -= HEADROOM;
    }
    if (status === 200 && reply.isSlow && call.isForAnyMember) {
      members.maybeLeaveSlow(this.address, timeout).catch(ignore);
    }
    return isBusy;
  }

  /** Learns whether the leader is in reach.
   *  @param {Reply} reply @param {boolean} isBusy */
  noteLeader({ status, answer, servedFor }, isBusy) {
    const { members, address } = this;
    if (this.namedBy && (status < 500 || isBusy
        || !OUT_OF_REACH.includes(answer.error))) {
      members.first.leader = address;
      this.namedBy = "";
    }
    if (isFinal(status) && this.role === "leader"
        && members.forwarders.size > 0) {
      members.maybeReturn(address, this.timeout, servedFor).catch(ignore);
    }
  }

  /** Returns the error of an attempt, or throws it if it is final.
   *  @param {Reply} reply @param {number} [earlier] the call's 'sent' before */
  errorOf({ status, answer }, earlier) {
    const { call } = this;
    if (!MAY_BE_APPLIED.includes(status) && !call.isApplied) {
      call.sent = earlier;
    }
    if (["apply_failed", "conflict"].includes(answer.error)) {
      call.sent = undefined; // earlier requests have had the same fate
    }
    const error = new Failed(answer.error, answer.message ?? "",
      answer.detail ?? {}); // a gateway's JSON may have nulls
    throwRefusal(error);
    if (isFinal(status)) throw judged(call, error);
    return error;
  }

  nextAddress() {
    const { addresses } = this.members;
    return addresses[++this.turn % addresses.length];
  }

  /** If the named leader is out of reach, lets the follower forward calls. */
  maybeUseFollower() {
    const { members } = this;
    if (!this.namedBy || now() >= this.ends) return false;
    members.forwarders.set(this.namedBy, this.address);
    members.probeAt = 0;
    this.namedBy = "";
    this.address = members.first.leader = this.nextAddress();
    return true;
  }

  isRoundOver() {
    return this.attempts % (this.members.addresses.length + 1) === 0;
  }

  /** Chooses the address of the next attempt.
   *  @param {Reply} reply @param {number} began */
  moveOn({ location = "", servedFor, isClosed }, began) {
    const { call, address } = this;
    this.tries[address] = (this.tries[address] ?? 0) + 1;
    if (this.role === "leader" && location && !this.isRoundOver()) {
      let trip = now() - began;
      if (servedFor === undefined) { // not yet asked
        // A proxy may have held this redirect, so an earlier answer may show
        // the round trip better. If that is too short, the follower forwards.
        this.namedBy = address;
        trip = Math.min(trip, this.members.pool(address).quickest);
      } else {
        this.growth *= 3;
      }
      this.connect = this.growth * (FIRST_CONNECT + 2 * trip);
    }
    if (isClosed) call.closings = (call.closings ?? 0) + 1;
    let named = location.split("/")[2];
    if (call.isForAnyMember && this.members.addresses.includes(named)) {
      named = ""; // or all readers would gather at the leader
    }
    this.address = named && !this.isRoundOver() ? named : this.nextAddress();
  }

  /** Waits until the next attempt is due.
   *  @param {Reply} reply @param {boolean} isBusy */
  rest({ answer, isClosed }, isBusy) {
    const { call, stop } = this;
    // The more calls there are, the less often each may try.
    const pause = PAUSE * Math.ceil(this.queue.given / CALLS_MAX);
    if (answer.error === "overloaded" && now() < this.waitEnds) {
      const longer = pause + CROWDED * (1 + Math.random());
      return stop.pause(Math.min(longer, this.waitEnds - now()), call);
    }
    if (call.reportsOutage && now() < this.waitEnds) {
      this.waitEnds = now();
      this.ends = this.waitEnds + this.timeout;
    }
    // Readers must not move as a herd, nor calls to a black hole.
    if (!isBusy && !this.namedBy) this.members.first[this.role] = this.address;
    let rest = this.isRoundOver() ? pause : 0;
    if (isClosed && Number(call.closings) > 2) {
      rest = Math.max(rest, CLOSED_PAUSE);
    }
    return stop.pause(Math.min(rest, this.ends - now()), call);
  }

  /** Calls that wait are too many to connect again all at once. */
  async queueAgain() {
    const { queue, place } = this;
    queue.leave(place);
    if (queue.join(place).isGiven) return;
    await this.stop.pause(this.ends - now(), { place });
    if (!this.namedBy) this.address = this.members.first[this.role];
  }

  /** Whether most members have denied it, at each of their IP addresses. */
  isDenied() {
    const { members } = this;
    const denied = [...this.errors].filter(([at, { code }]) =>
      code === "denied" && this.tries[at] >= members.pool(at).ips.length);
    return denied.length > members.addresses.length / 2;
  }

  /** Returns one error for all attempts, with the most telling code. */
  failure() {
    const { call, errors } = this;
    const text = [...errors].map(([at, e]) => `${at}: ${e.message}`).join("; ");
    if (this.isOverloaded) {
      return new Failed(call.key && call.sent ? "timeout" : "overloaded",
        `the cluster is overloaded: ${text}`);
    }
    /** @param {Failed} error */
    const rank = (error) =>
      [...PASSING.slice(0, -1), "denied", "unreachable"].indexOf(error.code);
    const [best] = [...errors.values()].sort((a, b) => rank(a) - rank(b));
    return new Failed(best.code, text, best.detail);
  }
}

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
    return this.ask(address, call, timeout, wait, stop, connect);
  }

  /** Each name has its own keys. Returns whether an earlier attempt may have
   *  been applied under another name than that of the connection.
   *  @param {Call} call @param {any} socket */
  isRenamed(call, { ownName }) {
    if (this.ownName && this.ownName !== ownName) this.renamedAt = now();
    this.ownName = ownName;
    return firstSent(call) < this.renamedAt;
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
