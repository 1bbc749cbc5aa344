// SPDX-License-Identifier: MIT
//
// doubts.mjs - since when the commands of keys may have been applied.

import { now } from "./clock.mjs";

/** @typedef {import("./calls.mjs").Call} Call */

/** 'attempt' is the latest one of a command that waits that may have run,
 *  and 'ticket' is the one in that attempt.
 *  @typedef {{since: number, attempt: number, ticket?: string}} Doubt */

const DOUBTS_MAX = 65536; // beyond it, the oldest is forgotten

// The number of such a key is the time at which it was made.
const TIMED_KEY = /^luaraft-series-[\da-f]{32}\.([1-9]\d{14})(\.|$)/;

/** An overload leaves many keys of series in doubt. They evict no other key.
 *  @type {Map<string, Doubt>[]} */
const [seriesDoubts, ownDoubts] = [new Map(), new Map()];

/** The wall clock in the units of a series, with at most 15 digits. */
export const seriesClock = () =>
  Math.floor((Date.now() + now() % 1) * 100) % 9e14;

/** What this process knows of a key at one cluster. A call states that age, so
 *  that members do not apply the command again after the key has expired. */
export class KeyHistory {
  /** @param {string[]} addresses @param {string} key */
  constructor(addresses, key) {
    const number = key.match(TIMED_KEY)?.[1];
    this.name = `${addresses} ${key}`;
    this.doubts = number ? seriesDoubts : ownDoubts;
    this.doubt = this.doubts.get(this.name);
    if (!this.doubt && number) { // another process may have made the key
      const age = Math.max(0, seriesClock() - Number(number)) / 100;
      this.doubt = { since: now() - age, attempt: 1 };
    }
  }

  /** Notes a call that has ended without an outcome.
   *  @param {Call} call @param {number} attempt */
  note({ sent, doubtedAt = sent, ticket }, attempt = 1) {
    if (doubtedAt === undefined) return;
    const doubt = { since: doubtedAt, attempt, ticket };
    const known = this.doubts.get(this.name) ?? doubt;
    this.doubts.set(this.name, { ...attempt > known.attempt ? doubt : known,
      since: Math.min(known.since, doubtedAt) });
    if (this.doubts.size > DOUBTS_MAX) {
      const [oldest] = this.doubts.keys();
      this.doubts.delete(oldest);
    }
  }

  /** Notes that the attempts up to this one have their outcome. */
  settle(attempt = Infinity) {
    if (attempt < (this.doubt?.attempt ?? 1)) return;
    this.doubt = undefined;
    this.doubts.delete(this.name);
  }
}
