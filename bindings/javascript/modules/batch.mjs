// SPDX-License-Identifier: MIT
//
// batch.mjs - lets concurrent calls share requests.

import { firstSent } from "./calls.mjs";
import { now } from "./clock.mjs";
import { LINGER, PROBE_PAUSE, RESULT_MAX } from "./constants.mjs";
import { Stop } from "./stop.mjs";
import { sizeOf } from "./values.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./members.mjs").Members} Members */
/** @typedef {import("./calls.mjs").Reply} Reply */

// After these statuses, the calls of a batch may succeed alone.
const NOT_IN_BATCH = [400, 403, 406, 413, 415];
const REFUSED = [...NOT_IN_BATCH, 422, 428]; // a proxy's check of body or key

// The status of a command whose result was too large for its batch.
const LEFT_OUT = 303;

/** One attempt of several like calls, in one request. */
export class Batch {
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
