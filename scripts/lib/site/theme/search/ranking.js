// SPDX-License-Identifier: MIT
//
// ranking.js - finds the pages and sections that match some words.
//
// MkDocs' own search reads lunr's query language, in which "--dry-run" and
// "client:lock" are errors. Here all input is plain words.

/* global lunr, SYNONYMS */
/* exported Ranking */

/** @typedef {{location: string, title: string, text: string}} Entry */

const TITLE_WEIGHT = 0.5; // added to a text, which begins with its title
const PAGE_WEIGHT = 1; // of the whole page, beside that of its best section
const LENGTH_WEIGHT = 0.5; // from 0 to 1: how much a long text counts less
const NAME_WEIGHT = 3; // of entry_bytes as a whole, beside its parts

// Few readers look for these pages, which use the same words as the others.
const REMOTE = /^(internals\/|lua\/|architecture|bugs|glossary|older|index)/;
const REMOTE_WEIGHT = 0.6;
// A reader who types no name is better served by a guide.
const REFERENCE_WEIGHT = 0.8;

const NAME = /\w[._:-]\w/;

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
    builder.b(LENGTH_WEIGHT);
    entries.forEach(({ title, text }, id) => {
      builder.add({ id, title: wordsOf(title),
        text: wordsOf(`${title} ${text}`) });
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
    const ask = query => words.forEach(word => {
      const synonym = SYNONYMS.get(word)
        || SYNONYMS.get(word.replace(/s$/, ""));
      query.term(word, { boost: NAME.test(word) ? NAME_WEIGHT : 1 });
      query.term(synonym || []);
    });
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
      } else if (location.startsWith("reference/") && !NAME.test(text)) {
        result.score *= REFERENCE_WEIGHT;
      }
    }
    return [...found.values()].sort((a, b) => b.score - a.score);
  }
}
