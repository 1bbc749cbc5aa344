// SPDX-License-Identifier: MIT
//
// time_scale.js - a time scale on which each gap of a run (see report/html.lua)
// is short. The cluster view and the timeline draw on it, and label with real
// times.

/* exported Folds */

const FOLDED_US = 500000; // the length of any gap on this scale

class Folds {
  /** @param {number[][]} gaps each as [from, to], in order */
  constructor(gaps) {
    this.gaps = Array.isArray(gaps) ? gaps : [];
    this.us = 0; // of all gaps
    this.folded = this.gaps.map(([from, to], i) => {
      const start = from - this.us + i * FOLDED_US;
      this.us += to - from;
      return [start, start + FOLDED_US];
    });
  }

  /** Converts between two scales, given the same gaps on each. */
  static convert(t, source, target) {
    const i = source.findLastIndex(([from]) => from < t);
    if (i < 0) return t;
    const [from, to] = source[i], [start, end] = target[i];
    return t < to ? start + (t - from) / (to - from) * (end - start)
      : end + t - to;
  }

  fold(t) { return Folds.convert(t, this.gaps, this.folded); }

  unfold(t) { return Folds.convert(t, this.folded, this.gaps); }

  /** The folded length of the time between two moments. */
  between(from, to) { return this.fold(to) - this.fold(from); }

  /** The moment that is a folded length after t. */
  after(t, length) { return this.unfold(this.fold(t) + length); }

  static text(us) {
    const [size, unit] = us >= 36e8 ? [36e8, "h"]
      : us >= 6e7 ? [6e7, "min"] : [1e6, "s"];
    return `${Number((us / size).toFixed(1))} ${unit}`;
  }
}
