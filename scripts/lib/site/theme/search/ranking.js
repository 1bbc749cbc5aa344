// SPDX-License-Identifier: MIT
//
// ranking.js - finds the pages and sections that match some words.
//
// MkDocs' own search reads lunr's query language, in which "--dry-run" and
// "client:lock" are errors. Here all input is plain words.

/* global lunr */
/* exported Ranking */

/** @typedef {{location: string, title: string, text: string}} Entry */

const TITLE_WEIGHT = 2;
const PAGE_WEIGHT = 0.5; // of the whole page, beside that of its best section

// Few readers look for these pages, which use the same words as the others.
const REMOTE = /^(internals\/|lua\/|architecture|bugs|older)/;
const REMOTE_WEIGHT = 0.6;

/**
 * A name such as entry_bytes counts as a whole, and as its parts.
 * @param {string} text
 * @returns {string[]}
 */
function wordsOf(text) {
  const names = text.toLowerCase().match(/\w+([.:-]\w+)*/g) || [];
  return names.flatMap(name => [
    ...new Set([name, ...name.split(/[.:-]/), ...name.split(/[._:-]/)])]);
}

/**
 * @param {Entry[]} entries
 * @returns {lunr.Index} whose references are places in that list
 */
function indexOf(entries) {
  return lunr(builder => {
    builder.field("title", { boost: TITLE_WEIGHT });
    builder.field("text");
    entries.forEach(({ title, text }, id) => {
      builder.add({ id, title: wordsOf(title), text: wordsOf(text) });
    });
  });
}

class Ranking {
  /** @param {Entry[]} entries all pages and sections, from MkDocs */
  constructor(entries) {
    this.pages = entries.filter(entry => !entry.location.includes("#"));
    this.sections = entries.filter(entry => entry.location.includes("#"));
    this.pageIndex = indexOf(this.pages);
    this.sectionIndex = indexOf(this.sections);
  }

  /**
   * @param {string} text what the reader has typed
   * @returns {{page: Entry, sections: Entry[]}[]} the best first
   */
  find(text) {
    const words = wordsOf(text).filter(lunr.stopWordFilter);
    if (words.length === 0) {
      return [];
    }
    const ask = query => query.term(words);
    const found = new Map();
    for (const { ref, score } of this.pageIndex.query(ask)) {
      const page = this.pages[ref];
      found.set(page.location,
        { page, sections: [], score: score * PAGE_WEIGHT });
    }
    for (const { ref, score } of this.sectionIndex.query(ask)) {
      const section = this.sections[ref];
      const result = found.get(section.location.split("#")[0]);
      if (result && result.sections.push(section) === 1) {
        result.score += score;
      }
    }
    for (const [location, result] of found) {
      if (REMOTE.test(location)) {
        result.score *= REMOTE_WEIGHT;
      }
    }
    return [...found.values()].sort((a, b) => b.score - a.score);
  }
}
