// SPDX-License-Identifier: MIT
//
// queue.mjs - decides how many calls are in flight, and which goes next.

import { now } from "./clock.mjs";
import { BATCH_BYTES, BATCH_PAUSE, CALLS_MAX, ignore } from "./constants.mjs";

/** @typedef {import("./errors.mjs").Failed} Failed */

const OPENING_MAX = 8; // of those, how many may be connecting
const PROMPT = 50; // a shorter wait in a member's queue is never too long
const WASTE_MIN = 1000; // less wasted waiting is no sign of overload

/** How many calls of a queue may be in flight. They should spend at most half
 *  of their spare time in the member's queue. The other calls wait in the
 *  client, where giving up costs neither a connection nor the member's time.
 *  Only the member's report narrows it, since fewer calls would not make a
 *  distant member or a slow disk any faster. */
class Window {
  size = CALLS_MAX;
  /** From then on there is no limit, so each call can fail in an outage. */
  narrowUntil = 0;
  /** Fading sums of the waiting of all calls, and of the cancelled ones. */
  waited = 0;
  wasted = 0;
  /** The mean wait of a cancelled call. */
  patience = 0;

  /** @param {number} waited @param {boolean} isCancelled */
  onEnded(waited, isCancelled) {
    this.waited += waited - this.waited / 128;
    this.wasted -= this.wasted / 128;
    if (!isCancelled || waited <= 0) return;
    this.wasted += waited;
    this.patience += (waited - this.patience) * waited / this.wasted;
  }

  /** A member has the same rule. */
  callersGiveUp() {
    return this.wasted > WASTE_MIN && this.wasted > this.waited / 10;
  }

  /** Returns a call's time in the member's queue, over the acceptable time.
   *  @param {number} queued @param {number} took
   *  @param {number} timeout of a whole call */
  share(queued, took, timeout) {
    const patience = this.callersGiveUp() ? this.patience : timeout;
    const spare = Math.min(timeout, patience) - (took - queued);
    return queued / Math.max(spare / 2, PROMPT);
  }

  /** @param {number} load the calls that were in flight with the request
   *  @param {number} share @param {number} took */
  onReport(load, share, took) {
    const size = this.isNarrow() ? this.size : Infinity;
    if (share > 1) {
      this.size = Math.max(1, Math.min(size, load / share));
    } else if (share < 1 && load + 1 > size) {
      this.size += 1 - share;
    } else {
      return;
    }
    this.narrowUntil = now() + took + BATCH_PAUSE;
  }

  isNarrow() {
    return now() < this.narrowUntil;
  }

  /** @param {number} load */
  isFull(load) {
    return load + 1 > this.size && this.isNarrow();
  }
}

/** @typedef {{isGiven: boolean, isOpening: boolean, wake: () => void,
 *    since: number, number?: number}} Place */

/** Gives out places in the order of arrival. Under overload the newest goes
 *  first, because the oldest is about to be given up. Only a few owners may be
 *  connecting, since handshakes that share the processor would all time out. */
export class Queue {
  /** @type {Map<number | undefined, Place>} by number, with gaps */
  waiting = new Map();
  lowest = 0;
  highest = 0;
  opening = 0;
  given = 0;
  /** Requests that were given up, but may still keep the member busy. */
  lingering = 0;
  /** When a member last answered one of its calls. */
  answered = 0;
  /** When the first request began that was cancelled since then. */
  asked = 0;
  /** @type {Failed | undefined} of a call that has begun and failed since */
  failure;
  /** How far arrivals are ahead of answers since a call was late or cancelled.
   *  Before that it is NaN, which no count changes. The calls of a burst, or of
   *  a fixed number of loops, never get ahead. */
  excess = NaN;
  /** Until then its calls go alone. */
  batchesFrom = 0;
  /** The mean size of its recent answers. */
  bytes = 0;
  /** Until then the member counts as alive, although it seems silent. */
  lateUntil = 0;
  window = new Window();
  /** Of the places that were given to waiting calls. */
  turns = 0;

  /** @param {number} size */
  constructor(size, openingMax = OPENING_MAX) {
    this.size = size;
    this.openingMax = openingMax;
  }

  /** @param {Place} place a new one, or one that has been left */
  join(place = { isGiven: false, isOpening: false, wake: ignore, since: 0 }) {
    place.isGiven = false;
    this.admit(); // the window may have opened
    if (this.hasRoom()) {
      this.excess = NaN;
      this.give(place);
    } else {
      place.since = now();
      place.number = ++this.highest;
      this.waiting.set(place.number, place);
    }
    return place;
  }

  /** @param {number} bytes of a response @param {number} count of its calls */
  onAnswers(bytes, count) {
    this.bytes += (bytes / count - this.bytes) * Math.min(1, count / 16);
  }

  /** Large answers would hold each other up, or be computed twice. */
  mayBatch() {
    return this.given > 1 && now() >= this.batchesFrom
      && this.bytes * CALLS_MAX <= BATCH_BYTES;
  }

  onLate() {
    this.excess ||= 0;
  }

  /** Returns the number of the next place. At least one must be waiting. Those
   *  who outlast the callers that give up get every fourth turn. */
  next() {
    while (!this.waiting.has(this.lowest)) this.lowest++;
    while (!this.waiting.has(this.highest)) this.highest--;
    const { window, lowest, highest } = this;
    if (!window.callersGiveUp()) {
      return this.excess > window.size ? highest : lowest;
    }
    const waited = now() - Number(this.waiting.get(lowest)?.since);
    const isPatient = waited > 2 * window.patience;
    return ++this.turns % 4 === 0 && isPatient ? lowest : highest;
  }

  hasRoom() {
    // In an outage, the calls that wait must get to know of it.
    const held = this.failure && now() > this.lateUntil ? 0 : this.lingering;
    if (this.window.isFull(this.given + held)) return false;
    return this.given < this.size && this.opening < this.openingMax;
  }

  /** @param {Place} place */
  give(place) {
    this.given++;
    this.opening++;
    place.isGiven = place.isOpening = true;
    place.wake();
  }

  /** @param {Place} place */
  onConnected(place) {
    if (place.isOpening) this.opening--;
    place.isOpening = false;
    this.admit();
  }

  /** @param {Promise<unknown>} end of a lingering request */
  hold(end) {
    this.lingering++;
    end.then(() => {
      this.lingering--;
      this.admit();
    });
  }

  admit() {
    while (this.waiting.size > 0 && this.hasRoom()) {
      const next = /** @type {Place} */ (this.waiting.get(this.next()));
      this.waiting.delete(next.number);
      this.give(next);
    }
  }

  /** @param {Place} place */
  leave(place) {
    if (!place.isGiven) {
      this.waiting.delete(place.number);
      place.number = undefined; // another place may get it
    } else {
      this.given--;
      this.onConnected(place);
    }
  }
}
