// SPDX-License-Identifier: MIT
//
// key_ages.mjs - since when the commands of keys may have been applied.

import { now } from "./clock.mjs";

/** @typedef {import("./calls.mjs").Call} Call */

/** 'attempt' is the latest one of a command that waits that may have run,
 *  and 'ticket' is the one in that attempt.
 *  @typedef {{since: number, attempt: number, ticket?: string}} KeyAge */

const KEY_AGES_MAX = 65536; // beyond it, the oldest is forgotten

// The number of such a key is the time at which it was made.
const TIMED_KEY = /^luaraft-series-[\da-f]{32}\.([1-9]\d{14})(\.|$)/;

/** An overload leaves many keys of series in doubt. They evict no other key.
 *  @type {Map<string, KeyAge>[]} */
const [seriesAges, ownAges] = [new Map(), new Map()];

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
    this.ages = number ? seriesAges : ownAges;
    this.keyAge = this.ages.get(this.name);
    if (!this.keyAge && number) { // another process may have made the key
      const age = Math.max(0, seriesClock() - Number(number)) / 100;
      this.keyAge = { since: now() - age, attempt: 1 };
    }
  }

  /** Notes a call that has ended without an outcome.
   *  @param {Call} call @param {number} attempt */
  note({ sent, doubtedAt = sent, ticket }, attempt = 1) {
    if (doubtedAt === undefined) return;
    const keyAge = { since: doubtedAt, attempt, ticket };
    const known = this.ages.get(this.name) ?? keyAge;
    this.ages.set(this.name, { ...attempt > known.attempt ? keyAge : known,
      since: Math.min(known.since, doubtedAt) });
    if (this.ages.size > KEY_AGES_MAX) {
      const [oldest] = this.ages.keys();
      this.ages.delete(oldest);
    }
  }

  /** Notes that the attempts up to this one have their outcome. */
  settle(attempt = Infinity) {
    if (attempt < (this.keyAge?.attempt ?? 1)) return;
    this.keyAge = undefined;
    this.ages.delete(this.name);
  }
}
