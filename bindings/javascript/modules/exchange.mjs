// SPDX-License-Identifier: MIT
//
// exchange.mjs - one request, and its response.

import http from "node:http";
import { Readable } from "node:stream";
import { isFinal, isFromMember, stateAge, toReply } from "./calls.mjs";
import { now } from "./clock.mjs";
import { BATCH_BYTES, BATCH_PAUSE, GRACE, LINGER, RESULT_MAX,
  ignore } from "./constants.mjs";
import { resetOnClose } from "./pool.mjs";
import { decode, duration } from "./values.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./members.mjs").Members} Members */
/** @typedef {import("./queue.mjs").Queue} Queue */
/** @typedef {import("./calls.mjs").Reply} Reply */
/** @typedef {import("./stop.mjs").Stop} Stop */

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
export class Exchange {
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
