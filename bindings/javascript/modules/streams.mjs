// SPDX-License-Identifier: MIT
//
// streams.mjs - watches and followed queries.

import { PAUSE, POLL } from "./constants.mjs";
import { hasMetIndex, isPassing } from "./errors.mjs";
import { encode } from "./values.mjs";

/** @typedef {import("./calls.mjs").Call} Call */
/** @typedef {import("./members.mjs").Members} Members */
/** @typedef {import("./stop.mjs").Stop} Stop */

const POLL_MIN = 1000; // the shortest such wait of a watch with onContact

/** What a stream needs of its Client, whose timeout may change.
 *  @typedef {{_members: Members, timeout: number}} Caller */

/** @typedef {{signal?: AbortSignal,
 *    onContact?: (hasContact: boolean) => void}} FollowOptions */

/** Repeats a waiting query through outages. */
class Stream {
  closing = new AbortController();
  hasContact = true;

  /** @param {Caller} client @param {FollowOptions} options */
  constructor(client, { signal, onContact }) {
    this.client = client;
    this.signal = signal;
    this.onContact = onContact;
  }

  isOver() {
    this.signal?.throwIfAborted();
    return this.closing.signal.aborted || this.client._members.isClosed;
  }

  /** Repeats a query for as long as an index is closed.
   *  @param {Call} call @param {Stop} stop @param {number} wait */
  async send(call, stop, wait) {
    const { _members: members, timeout } = this.client;
    for (;;) {
      try {
        return await members.send(call, timeout, stop, wait);
      } catch (error) {
        if (!hasMetIndex(error)) throw error;
        await stop.pause(PAUSE);
      }
    }
  }

  /** Returns the answer, or nothing once it is closed.
   *  @param {string} body @returns {Promise<any>} */
  async ask(body, parameters = "") {
    const { _members: members, timeout } = this.client;
    let wait = POLL;
    // A request to a silent member fails only after its wait.
    if (this.onContact) wait = Math.max(POLL_MIN, Math.min(timeout, POLL));
    while (!this.isOver()) {
      const call = { path: "/query", parameters: `&read=follower${parameters}`,
        queue: this.hasContact ? "wait" : "follower", isForAnyMember: true,
        reportsOutage: Boolean(this.onContact), read: "follower", body };
      const answer = await members.run([this.signal, this.closing.signal],
        (stop) => this.send(call, stop, this.hasContact ? wait : 0),
      ).catch((error) => {
        if (!this.isOver() && !isPassing(error)) throw error;
      });
      if (!this.isOver() && this.hasContact !== Boolean(answer)) {
        this.hasContact = !this.hasContact;
        this.onContact?.(this.hasContact);
      }
      if (answer && !this.isOver()) return answer;
    }
  }
}

/** @typedef {{position: string, index: number, value: any}} Event */
/** @typedef {{after?: string, prefix?: string, signal?: AbortSignal,
 *    onContact?: (hasContact: boolean) => void}} WatchOptions */

/** Iterates over the events of a topic. */
export class Watch {
  /** @param {Caller} client @param {string} topic @param {string} position
   *  @param {WatchOptions} options */
  constructor(client, topic, position, options) {
    /** A watch that starts after it gets the events that are still to come. */
    this.position = position;
    this._stream = new Stream(client, options);
    this._topic = topic;
    this._prefix = options.prefix;
  }

  /** Ends the iteration. */
  close() {
    this._stream.closing.abort();
  }

  /** @returns {AsyncGenerator<Event, void>} */
  async *[Symbol.asyncIterator]() {
    for (;;) {
      const answer = await this._stream.ask(
        encode(["events", this._topic, this.position, this._prefix]));
      if (!answer) return;
      for (const event of answer.events) {
        if (this._stream.isOver()) return;
        this.position = event.position;
        yield event;
      }
      this.position = answer.position;
    }
  }
}

/** Iterates over the changing answer to a query.
 *  @template [T=any] */
export class Follow {
  /** @param {Caller} client @param {any} query
   *  @param {FollowOptions} options */
  constructor(client, query, options) {
    this._stream = new Stream(client, options);
    this._body = encode(query);
  }

  /** Ends the iteration. */
  close() {
    this._stream.closing.abort();
  }

  /** @returns {AsyncGenerator<T, void>} */
  async *[Symbol.asyncIterator]() {
    for (let cursor = ""; ;) {
      const result = await this._stream.ask(this._body,
        `&follow=${encodeURIComponent(cursor)}`);
      if (!result) return;
      cursor = result.cursor;
      if (result.changed) yield result.answer ?? null;
    }
  }
}
