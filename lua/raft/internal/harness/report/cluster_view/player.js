// SPDX-License-Identifier: MIT
//
// player.js - the playhead: where it is in the playback, and how it moves.
//
// An election timeout lasts as long as dozens of messages, so no single speed
// can show both. The player is slow while something happens, and fast between.

/* global countWhile */
/* exported Player, SPEEDS, prefersStill */

const SPEEDS = [0.25, 0.5, 1, 2, 4, 8, 16];
const FLIGHT_MS = 1100; // how long a usual message is seen, at speed 1
const IDLE_FACTOR = 20, IDLE_US_PER_MS = 200; // the speed between events
const STORY_FACTOR = 2; // a step of a story may span several elections
const GLIDE_MS = 280; // how long one step takes

const prefersStill = () =>
  matchMedia("(prefers-reduced-motion: reduce)").matches;

class Player {
  constructor(playback) {
    this.playback = playback;
    this.count = 0; // frames applied
    this.t = playback.from;
    this.speed = 1;
    this.showsRoutine = false;
    this.isPlaying = false;
    this.goal = null; // { count, t, rate }: where the motion ends
  }

  moment() { return this.playback.at(this.count); }

  /** The positions at which stepping stops. */
  stops() {
    return this.showsRoutine ? this.playback.told : this.playback.loud;
  }

  nextStop() {
    const stops = this.stops();
    return stops[countWhile(stops, count => count <= this.count)];
  }

  /** The frame of the latest event. */
  latest() {
    const stops = this.stops();
    const count = stops[countWhile(stops, other => other <= this.count) - 1];
    return count ? this.playback.frames[count - 1] : {};
  }

  /** The number, from 0, of the current step of the story; -1 before it. */
  storyStep() {
    return countWhile(this.playback.notes, count => count <= this.count) - 1;
  }

  /** Whether the last step of a story has ended, and no violation follows. */
  isStoryOver() {
    const { playback } = this;
    return !playback.violated
      && this.count >= playback.stepEnd(playback.notes.length - 1);
  }

  isAtEnd() {
    return this.count === this.playback.frames.length
      && this.t >= this.playback.to;
  }

  place(count, t = this.playback.timeAt(count)) {
    this.count = count;
    this.t = t;
    this.goal = null;
  }

  /** Stops, and jumps to a position. */
  seek(count, t) {
    this.isPlaying = false;
    this.place(count, t);
  }

  seekTime(time) {
    const t = Math.max(this.playback.from, Math.min(this.playback.to, time));
    this.seek(this.playback.countAt(t), t);
  }

  /** Completes a step that is under way. */
  settle() {
    if (this.goal && !this.isPlaying) this.place(this.goal.count);
  }

  pause() {
    this.settle();
    this.seek(this.count, this.t);
  }

  forward() {
    this.pause();
    const count = this.nextStop();
    if (!count) return this.seekTime(this.playback.to);
    const t = this.playback.timeAt(count);
    if (t <= this.t || prefersStill()) return this.place(count);
    this.goal = { count, t,
      rate: this.playback.folds.between(this.t, t) / GLIDE_MS };
  }

  back() {
    this.pause();
    const stops = this.stops(), playback = this.playback;
    this.place(stops[countWhile(stops, count => count < this.count
      || count === this.count && playback.timeAt(count) < this.t) - 1] || 0);
  }

  /** Plays to the end of a step of the story, or jumps there if playing. */
  forwardInStory() {
    if (this.goal) return this.seek(this.goal.count);
    const playback = this.playback;
    let step = Math.max(0, this.storyStep());
    if (this.count >= playback.stepEnd(step)) step++;
    if (step >= playback.notes.length) return this.seekTime(playback.to);
    const count = playback.stepEnd(step);
    if (prefersStill()) return this.seek(count);
    if (this.count < playback.notes[step]) this.place(playback.notes[step]);
    this.goal = { count, t: playback.timeAt(count) };
    this.isPlaying = true;
  }

  backInStory() {
    const step = this.storyStep();
    this.seek(step > 0 ? this.playback.stepEnd(step - 1) : 0);
  }

  /** The messages to draw: those in flight, and those just lost. */
  messages() {
    const { flying, lost } = this.moment();
    return [...flying.values(),
      ...lost.filter(m => this.t - m.lostAt < this.playback.delay * 0.7)]
      .filter(m => this.showsRoutine || !m.quiet || m.held);
  }

  isEventful() {
    const { delay } = this.playback;
    return this.t - this.latest().t < delay / 2
      || this.messages().some(m => !m.held && !m.lost
        && this.t - m.sent < 2 * delay);
  }

  /** Simulated microseconds per real millisecond. */
  rate() {
    const slow = this.playback.delay / FLIGHT_MS;
    return this.speed * (this.isEventful() ? slow
      : Math.max(IDLE_US_PER_MS, slow * IDLE_FACTOR));
  }

  /** Moves on by 'elapsed' real milliseconds, at most to the playback's end. */
  advance(elapsed) {
    const { playback, goal } = this;
    let t = playback.folds.after(this.t, elapsed
      * (goal ? goal.rate || this.rate() * STORY_FACTOR : this.rate()));
    const next = this.nextStop();
    if (next && !this.isEventful()) t = Math.min(t, playback.timeAt(next));
    if (goal && t >= goal.t) return this.seek(goal.count);
    const before = this.count;
    this.t = Math.min(t, playback.to);
    this.count = playback.countAt(this.t);
    for (const count of [playback.solved, playback.violated]) {
      if (before < count && count <= this.count) return this.seek(count);
    }
  }
}
