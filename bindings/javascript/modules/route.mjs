// SPDX-License-Identifier: MIT
//
// route.mjs - the retries of one call.

import { isFinal, judged, throwIfCancelled, throwRefusal } from "./calls.mjs";
import { now } from "./clock.mjs";
import { CALLS_MAX, GRACE, LINGER, MAY_BE_APPLIED, PASSING, PAUSE, STAY,
  ignore } from "./constants.mjs";
import { Failed } from "./errors.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./members.mjs").Members} Members */
/** @typedef {import("./queue.mjs").Place} Place */
/** @typedef {import("./calls.mjs").Reply} Reply */
/** @typedef {import("./stop.mjs").Stop} Stop */

const HEADROOM = 1.1; // calls may arrive this much faster than their answers
const CROWDED = 1000; // the least pause after a member had no room for a wait
// The time to reach a leader, beyond two round trips, before asking a follower.
const FIRST_CONNECT = 150;
const CLOSED_PAUSE = 300; // between connections that are accepted and closed

// What a leader's address gives if it leads nowhere, or to another cluster.
const OUT_OF_REACH = ["denied", "not_leader", "unknown", "unreachable"];

/** The attempts of one call, at one member after the other. A busy leader is
 *  asked again, and gets twice the time of a silent member. */
export class Route {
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
