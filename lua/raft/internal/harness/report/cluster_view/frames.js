// SPDX-License-Identifier: MIT
//
// frames.js - the frames of a run (see report/frames.lua), and the state of the
// cluster after any number of them.
//
// A position in the playback is a count of applied frames. The state is kept at
// regular counts, so reaching a position costs the same at any length.

/* global Folds */
/* exported Playback, listOf, countWhile, termAt */

const KEPT_EVERY = 128; // frames
const LATEST_CALLS = 6, LATEST_LOSSES = 24;

/** Lua encodes an empty list as {}, or omits it. */
const listOf = value => Array.isArray(value) ? value : [];

/** How many items at the start of a sorted list satisfy 'holds'. */
function countWhile(list, holds) {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(list[middle])) low = middle + 1; else high = middle;
  }
  return low;
}

/** The term of a member's entry, or undefined if it has no such entry. */
function termAt(member, index) {
  const runs = listOf(member.log);
  const run = runs[countWhile(runs, ([first]) => first <= index) - 1];
  return run && index <= member.last ? run[1] : undefined;
}

/** The cluster at one position. Its members and messages never change. */
class Moment {
  constructor(other) {
    this.members = new Map(other && other.members);
    this.flying = new Map(other && other.flying);
    this.lost = other ? other.lost : [];
    this.calls = other ? other.calls : [];
    this.cuts = other ? other.cuts : [];
  }

  member(id) {
    return this.members.get(id) || { id, state: "down", role: "", term: 0,
      base: 0, last: 0, durable: 0, commit: 0, applied: 0 };
  }

  /** The running leader with the highest term. */
  leader() {
    return [...this.members.values()]
      .filter(m => m.role === "leader" && m.state !== "down")
      .sort((a, b) => b.term - a.term)[0];
  }

  /** The member whose configuration is most likely in force. */
  authority() {
    return this.leader() || [...this.members.values()]
      .sort((a, b) => b.commit - a.commit)[0] || this.member(1);
  }

  isCut(from, to) {
    return this.cuts.some(cut => cut[0] === from && cut[1] === to);
  }

  /** The part of its way, 0 to 1, that a message has covered at time t. */
  static progress(message, t) {
    const { since, due, covered } = message;
    return due > since
      ? Math.min(1, covered + (1 - covered) * (t - since) / (due - since))
      : covered;
  }

  apply(frame) {
    for (const change of listOf(frame.set)) {
      this.members.set(change.id, { ...this.member(change.id), ...change });
    }
    for (const call of listOf(frame.calls)) {
      this.calls = [...this.calls.filter(c => c.id !== call.id), call]
        .slice(-LATEST_CALLS);
    }
    if (frame.has_cuts) this.cuts = listOf(frame.cuts);
    this.applyMessages(frame);
  }

  applyMessages(frame) {
    const t = frame.t;
    for (const message of listOf(frame.sent)) {
      this.flying.set(message.id,
        { ...message, sent: t, since: t, covered: 0 });
    }
    for (const { id, due } of listOf(frame.held)) {
      const message = this.flying.get(id);
      if (!message) continue;
      this.flying.set(id, { ...message, due, since: t, held: true,
        covered: Moment.progress(message, t) });
    }
    for (const { id, lost } of listOf(frame.ended)) {
      const message = this.flying.get(id);
      this.flying.delete(id);
      if (!message || !lost) continue;
      this.lost = [...this.lost, { ...message, lost, lostAt: t }]
        .slice(-LATEST_LOSSES);
    }
  }
}

class Playback {
  constructor(data) {
    this.setup = data;
    this.from = data.from || 0;
    this.to = data.to || this.from;
    this.left = data.left;
    this.folds = new Folds(data.gaps);
    this.clear();
    this.append(listOf(data.frames));
    this.delay = data.delay || this.usualDelay();
  }

  clear() {
    this.frames = [];
    this.head = new Moment();
    this.kept = [new Moment()];
    this.cached = null;
    this.entries = new Map();
    this.used = new Set(); // members that ever run
    this.reigns = []; // { t, leader } whenever the leader changes
    // Positions just after the frames of each sort:
    this.told = [];
    this.loud = [];
    this.notes = [];
    this.points = []; // by step, if it ends before the next note
    this.actions = [];
    this.solved = this.violated = 0;
    this.hasLogs = false;
  }

  /** Discards all frames but the first 'count'. */
  keep(count) {
    if (count >= this.frames.length) return;
    const frames = this.frames.slice(0, count);
    this.clear();
    this.append(frames);
  }

  append(frames) {
    for (const frame of frames) {
      const count = this.frames.push(frame);
      this.head.apply(frame);
      if (count % KEPT_EVERY === 0) this.kept.push(new Moment(this.head));
      this.index(frame, count);
      this.to = Math.max(this.to, frame.t);
    }
  }

  index(frame, count) {
    const isMajor = frame.note || frame.violation || frame.solved;
    if (isMajor || frame.text) this.told.push(count);
    if (isMajor || frame.text && !frame.quiet) this.loud.push(count);
    if (frame.note) this.notes.push(count);
    if (frame.is_past_point && !(this.notes.length - 1 in this.points)) {
      this.points[this.notes.length - 1] = count - 1;
    }
    if (frame.action) this.actions.push(count);
    if (frame.violation) this.violated = count;
    if (frame.solved && !this.solved) this.solved = count;
    for (const entry of listOf(frame.entries)) {
      this.entries.set(entry.index + " " + entry.term, entry);
    }
    for (const change of listOf(frame.set)) {
      if (change.state && change.state !== "down" || change.last) {
        this.used.add(change.id);
      }
      if (change.last) this.hasLogs = true;
      if ("role" in change || change.state) this.noteLeader(frame.t);
    }
  }

  noteLeader(t) {
    const { id, term } = this.head.leader() || {};
    const last = this.reigns[this.reigns.length - 1] || {};
    if (id !== last.id || term !== last.term) this.reigns.push({ t, id, term });
  }

  usualDelay() {
    const delays = this.frames.slice(0, 2000)
      .flatMap(frame => listOf(frame.sent).map(m => m.due - frame.t))
      .filter(delay => delay > 0).sort((a, b) => a - b);
    return delays[delays.length >> 1] || 10000;
  }

  /** The cluster after 'count' frames. */
  at(count) {
    if (this.cached && this.cached.count === count) return this.cached.moment;
    const place = Math.floor(count / KEPT_EVERY);
    const moment = new Moment(this.kept[place]);
    for (let i = place * KEPT_EVERY; i < count; i++) {
      moment.apply(this.frames[i]);
    }
    this.cached = { count, moment };
    return moment;
  }

  timeAt(count) { return count ? this.frames[count - 1].t : this.from; }

  countAt(t) { return countWhile(this.frames, frame => frame.t <= t); }

  entry(index, term) { return this.entries.get(index + " " + term) || {}; }

  isRaft() { return !this.setup.program || this.hasLogs; }

  /** All ids, with those of spare members. */
  allIds() {
    return Array.from({ length: this.setup.members || 0 }, (_, i) => i + 1);
  }

  /** The ids of the members in the ring. */
  ids() {
    return this.allIds().filter(id => !this.used.size || this.used.has(id));
  }

  /** Where the step of a story ends: at its point, or else before the next
   *  note, the player's first action or the violation. */
  stepEnd(number) {
    const end = number + 1 < this.notes.length ? this.notes[number + 1] - 1
      : this.frames.length - Number(this.violated > this.notes[number]);
    return Math.min(this.points[number] || end, this.left || Infinity);
  }
}
