// SPDX-License-Identifier: MIT
//
// player.js - the playhead: where it is in the film, and how it moves.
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
  constructor(film) {
    this.film = film;
    this.count = 0; // frames applied
    this.t = film.from;
    this.speed = 1;
    this.showsRoutine = false;
    this.isPlaying = false;
    this.goal = null; // { count, t, rate }: where the motion ends
  }

  moment() { return this.film.at(this.count); }

  /** The positions at which stepping stops. */
  stops() { return this.showsRoutine ? this.film.told : this.film.loud; }

  nextStop() {
    const stops = this.stops();
    return stops[countWhile(stops, count => count <= this.count)];
  }

  /** The frame of the latest event. */
  latest() {
    const stops = this.stops();
    const count = stops[countWhile(stops, other => other <= this.count) - 1];
    return count ? this.film.frames[count - 1] : {};
  }

  /** The number, from 0, of the current step of the story; -1 before it. */
  storyStep() {
    return countWhile(this.film.notes, count => count <= this.count) - 1;
  }

  /** Whether the last step of a story has ended, and no violation follows. */
  isStoryOver() {
    const { film } = this;
    return !film.violated && this.count >= film.stepEnd(film.notes.length - 1);
  }

  isAtEnd() {
    return this.count === this.film.frames.length && this.t >= this.film.to;
  }

  place(count, t = this.film.timeAt(count)) {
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
    const t = Math.max(this.film.from, Math.min(this.film.to, time));
    this.seek(this.film.countAt(t), t);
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
    if (!count) return this.seekTime(this.film.to);
    const t = this.film.timeAt(count);
    if (t <= this.t || prefersStill()) return this.place(count);
    this.goal = { count, t,
      rate: this.film.folds.between(this.t, t) / GLIDE_MS };
  }

  back() {
    this.pause();
    const stops = this.stops(), film = this.film;
    this.place(stops[countWhile(stops, count => count < this.count
      || count === this.count && film.timeAt(count) < this.t) - 1] || 0);
  }

  /** Plays to the end of a step of the story, or jumps there if playing. */
  forwardInStory() {
    if (this.goal) return this.seek(this.goal.count);
    const film = this.film;
    let step = Math.max(0, this.storyStep());
    if (this.count >= film.stepEnd(step)) step++;
    if (step >= film.notes.length) return this.seekTime(film.to);
    const count = film.stepEnd(step);
    if (prefersStill()) return this.seek(count);
    if (this.count < film.notes[step]) this.place(film.notes[step]);
    this.goal = { count, t: film.timeAt(count) };
    this.isPlaying = true;
  }

  backInStory() {
    const step = this.storyStep();
    this.seek(step > 0 ? this.film.stepEnd(step - 1) : 0);
  }

  /** The messages to draw: those in flight, and those just lost. */
  messages() {
    const { flying, lost } = this.moment();
    return [...flying.values(),
      ...lost.filter(m => this.t - m.lostAt < this.film.delay * 0.7)]
      .filter(m => this.showsRoutine || !m.quiet || m.held);
  }

  isEventful() {
    const { delay } = this.film;
    return this.t - this.latest().t < delay / 2
      || this.messages().some(m => !m.held && !m.lost
        && this.t - m.sent < 2 * delay);
  }

  /** Simulated microseconds per real millisecond. */
  rate() {
    const slow = this.film.delay / FLIGHT_MS;
    return this.speed * (this.isEventful() ? slow
      : Math.max(IDLE_US_PER_MS, slow * IDLE_FACTOR));
  }

  /** Moves on by 'elapsed' real milliseconds, at most to the film's end. */
  advance(elapsed) {
    const { film, goal } = this;
    let t = film.folds.after(this.t, elapsed
      * (goal ? goal.rate || this.rate() * STORY_FACTOR : this.rate()));
    const next = this.nextStop();
    if (next && !this.isEventful()) t = Math.min(t, film.timeAt(next));
    if (goal && t >= goal.t) return this.seek(goal.count);
    const before = this.count;
    this.t = Math.min(t, film.to);
    this.count = film.countAt(this.t);
    for (const count of [film.solved, film.violated]) {
      if (before < count && count <= this.count) return this.seek(count);
    }
  }
}
