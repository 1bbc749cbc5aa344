// SPDX-License-Identifier: MIT
//
// stop.mjs - cancels a task.

import { ignore } from "./constants.mjs";

/** @typedef {import("./queue.mjs").Place} Place */

/** Cancels a task, which waits for one thing at a time. An AbortController for
 *  each call would be slow. */
export class Stop {
  aborted = false;
  /** @type {any} */
  reason;
  /** Ends the task's present wait. */
  wake = ignore;
  /** Runs before the program can make its next call. */
  onAbort = ignore;

  /** @param {any} reason */
  abort(reason) {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = reason;
    this.onAbort();
    this.wake();
  }

  /** Waits until the time is over, the task cancelled, or the place given.
   *  @param {number} ms
   *  @param {{isBackground?: boolean, place?: Place}} [options] */
  pause(ms, { isBackground, place } = {}) {
    if (this.aborted || place?.isGiven || ms <= 0) return;
    return new Promise((resume) => {
      const timer = ms === Infinity ? undefined
        : setTimeout(resume, Math.min(ms, 2 ** 31 - 1));
      if (isBackground) timer?.unref();
      this.wake = () => resume(clearTimeout(timer));
      if (place) place.wake = this.wake;
    });
  }
}

/** The tasks of each signal. They share a listener: Node.js warns of eleven.
 *  @type {WeakMap<AbortSignal, {stops: Set<Stop>, abort: () => void}>} */
const followers = new WeakMap();

/** Lets a signal cancel a task, until the returned function is called.
 *  @param {AbortSignal | undefined} signal @param {Stop} stop */
export function follow(signal, stop) {
  if (!signal) return ignore;
  if (signal.aborted) stop.abort(signal.reason);
  const stops = followers.get(signal)?.stops ?? new Set();
  const abort = followers.get(signal)?.abort
    ?? (() => stops.forEach((one) => one.abort(signal.reason)));
  if (stops.add(stop).size === 1) {
    followers.set(signal, { stops, abort });
    signal.addEventListener("abort", abort);
  }
  return () => {
    stops.delete(stop);
    if (stops.size === 0) signal.removeEventListener("abort", abort);
  };
}
