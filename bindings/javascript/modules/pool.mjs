// SPDX-License-Identifier: MIT
//
// pool.mjs - the connections to one address.

import dns from "node:dns/promises";
import http from "node:http";
import net from "node:net";
import { setImmediate } from "node:timers"; // a test may fake the global one
import tls from "node:tls";
import { now } from "./clock.mjs";
import { BATCH_PAUSE } from "./constants.mjs";

/** @typedef {import("./stop.mjs").Stop} Stop */

/** The look-ups under way, by host. Each takes one of Node.js's few threads.
 *  @type {Map<string, Promise<{address: string, family: number}[]>>} */
const lookups = new Map();

/** @param {string} host */
function lookUp(host) {
  const found = lookups.get(host)
    ?? dns.lookup(host, { all: true }).finally(() => lookups.delete(host));
  lookups.set(host, found);
  return found;
}

/** After an ordinary close, the kernel goes on sending what was written, and a
 *  command could arrive minutes later. resetAndDestroy() refuses a TLS socket.
 *  @param {any} socket */
export function resetOnClose(socket) {
  const tcp = socket?._handle?._parent ?? socket?._handle;
  if (tcp?.reset && !socket.writableEnded) tcp.close = tcp.reset;
}

/** The connections to one HOST:PORT, whose host may have several addresses. */
export class Pool extends http.Agent {
  /** @param {string} address
   *  @param {() => tls.ConnectionOptions & {ownName?: string}} [secure] */
  constructor(address, secure) {
    super({ keepAlive: true });
    const colon = address.lastIndexOf(":");
    this.host = address.slice(0, colon).replace(/[[\]]/g, "");
    this.port = Number(address.slice(colon + 1));
    this.secure = secure;
    /** @type {string[]} the host's addresses; the latest to fail is last */
    this.ips = [];
    // An ingress needs the host's name in the handshake (SNI), and another
    // proxy may refuse it.
    this.name = net.isIP(this.host) ? "" : this.host.replace(/\.$/, "");
    this.nextName = this.name;
    /** @type {Map<string, string>} "ok" or a code, by the name that was sent */
    this.handshakes = new Map();
    /** @type {Set<net.Socket>} those whose handshake is in progress */
    this.opening = new Set();
    /** How long a call has waited before it gave up during a handshake. */
    this.patience = 0;
    this.limitedUntil = 0;
    /** The least time that an answer has taken. */
    this.quickest = Infinity;
    /** @type {Set<Stop>} of the calls that wait for their turn to connect */
    this.waiting = new Set();
    this.on("free", () => this.wake());
  }

  /** @returns {net.Socket} with the 'ip' that it tries, or has reached */
  createConnection() {
    /** @type {any} */
    let socket;
    /** @param {string} host @param {any} options @param {Function} done */
    const lookup = (host, { all }, done) => lookUp(host).then((found) => {
      const sorted = [...found].sort((a, b) =>
        this.ips.indexOf(a.address) - this.ips.indexOf(b.address));
      this.ips = sorted.map((one) => one.address);
      socket.ip = this.ips[0];
      done(null, all ? sorted : socket.ip, sorted[0].family);
    }, (error) => done(error));
    const to = { host: this.host, port: this.port, lookup,
      servername: this.nextName };
    try {
      const options = this.secure?.();
      socket = options ? tls.connect({ ...to, ...options }) : net.connect(to);
      socket.ownName = options?.ownName;
    } catch (error) {
      socket = new net.Socket(); // the request does not listen to it yet
      setImmediate(() => socket.destroy(error));
      return Object.assign(socket, { connecting: true });
    }
    socket.once("connect", () => {
      socket.ip = socket.remoteAddress;
      socket.sentName = to.servername;
    }).once("secureConnect", () => this.handshakes.set(to.servername, "ok"));
    if (this.secure) {
      const end = () => this.opening.delete(socket) && this.wake();
      this.opening.add(socket.once("secureConnect", end).once("close", end));
    }
    return socket.setNoDelay();
  }

  /** A member that drowns in handshakes cannot say so, and its idle machine
   *  reports no queue. So after a call has given up during a handshake, calls
   *  take turns to connect, and may find a free connection meanwhile. A call
   *  that has waited twice as long as that one has the time for a handshake.
   *  @param {number} waited */
  onGivenUp(waited) {
    if (waited < this.patience && now() < this.limitedUntil) return;
    this.patience = waited;
    this.limitedUntil = now() + BATCH_PAUSE;
  }

  /** Returns for how much longer a call may have to wait for its turn.
   *  @param {number} since */
  delay(since) {
    if (this.opening.size === 0
        || Object.values(this.freeSockets).some((idle) => idle?.length)) {
      return 0;
    }
    return Math.min(this.limitedUntil, since + 2 * this.patience) - now();
  }

  /** The newest goes first, because the oldest is about to be given up. */
  wake() {
    for (const stop of [...this.waiting].reverse()) stop.wake();
  }

  /** Returns the code to report: "denied" only with and without the name.
   *  @param {string} name @param {string} code */
  onFailedHandshake(name, code) {
    const other = name ? "" : this.name;
    if (code === "denied" || this.handshakes.get(name) !== "ok") {
      this.handshakes.set(name, code);
      this.nextName = other;
    }
    return this.handshakes.get(other) === "denied" ? code : "unreachable";
  }

  /** Lets further requests prefer other addresses. @param {any} socket */
  avoid(socket) {
    if (this.ips.includes(socket?.ip)) {
      this.ips = [...this.ips.filter((ip) => ip !== socket.ip), socket.ip];
    }
  }

  /** Ends the use of all present connections. @param {any} socket */
  leave(socket) {
    this.avoid(socket);
    for (const busy of Object.values(this.sockets).flat()) {
      Object.assign(busy ?? {}, { isLeft: true });
    }
    socket.destroy();
    this.closeIdle();
  }

  closeIdle() {
    for (const idle of Object.values(this.freeSockets).flat()) idle?.destroy();
  }
}
