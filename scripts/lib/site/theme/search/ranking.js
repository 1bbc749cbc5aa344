// SPDX-License-Identifier: MIT
//
// ranking.js - finds the pages and sections that match some words.
//
// MkDocs' own search reads lunr's query language, in which "--dry-run" and
// "client:lock" are errors. Here all input is plain words, and lunr only
// supplies the stemmer and the stop words.

/* global lunr */
/* exported Ranking */

/**
 * A page or a section. Its phrases come from docs/search.txt.
 * @typedef {{location: string, title: string, text: string, phrases?: string}}
 *   Entry
 */

// A word of the text counts up to 1, as in BM25. These places add to that.
const TITLE_WEIGHT = 0.5;
const OPENING_WEIGHT = 0.4; // the first words, which say what a text is about
const PHRASES_WEIGHT = 1;
const OPENING_WORDS = 30;

const PAIR_WEIGHT = 0.3; // of two neighbouring words, beside each of them
const NAME_WEIGHT = 3; // of entry_bytes as a whole, beside its parts
const PAGE_WEIGHT = 2; // of the whole page, beside that of its best section
const LENGTH_WEIGHT = 0.5; // from 0 to 1: how much a long text counts less

// Few readers look for these pages, which use the same words as the others.
const REMOTE =
  /^(internals|architecture|lua\/|index|reference\/(bugs|changelog|glossary))/;
const REMOTE_WEIGHT = 0.6;
// A reader who types no name is better served by a guide.
const REFERENCE_WEIGHT = 0.7;

// Such as entry_bytes, --dry-run or "luaraft serve", but not "read-only".
const NAME = /\w[._:]\w|--\w|^luaraft \S+$/;

// Words that readers use in place of the manual's, whatever the subject.
const SYNONYMS = new Map(Object.entries({
  app: "application", cert: "certificate", certs: "certificate",
  config: "configuration", instance: "member", lost: "lose", max: "maximum",
  node: "member", nodes: "member", parameter: "argument",
  parameters: "argument", quorum: "majority", ram: "memory", replica: "member",
  replicas: "member", server: "member", servers: "member", ssl: "tls",
}));
const NEEDED_STOP_WORDS = ["after", "no", "who"];

const stems = new Map();

/**
 * @param {string} word
 * @returns {string} its stem, or "" for a word such as "the"
 */
function stemOf(word) {
  if (!stems.has(word)) {
    let stem = "";
    if (lunr.stopWordFilter(word) || NEEDED_STOP_WORDS.includes(word)) {
      // The stemmer knows "visualize", but not "visualise".
      const usual = SYNONYMS.get(word)
        || word.replace(/(?<=\w{3}[iy])s(?=(e[ds]?|ing|ation)$)/, "z");
      stem = String(lunr.stemmer(new lunr.Token(usual)));
    }
    stems.set(word, stem);
  }
  return stems.get(word);
}

/**
 * A name such as entry_bytes counts as a whole, and as its parts.
 * @param {string} text
 * @returns {string[]} stems
 */
function wordsOf(text) {
  const names = text.toLowerCase().match(/\w+([.:-]\w+)*/g) || [];
  const words = names.flatMap(name => [
    ...new Set([name, ...name.split(/[.:-]/), ...name.split(/[._:-]/)])]);
  return words.map(stemOf).filter(stem => stem !== "");
}

/**
 * @param {string[]} words
 * @returns {string[]} the words, and each pair of neighbours in sorted order
 */
function termsOf(words) {
  const pairs = words.slice(1).map((word, i) => [word, words[i]].sort());
  return [...words, ...pairs.map(pair => pair.join(" "))];
}

class Index {
  /** @param {Entry[]} entries */
  constructor(entries) {
    this.size = entries.length;
    /** @type {Map<string, Map<Entry, number>>} by term */
    this.weights = new Map();
    const total = entries.reduce((sum, entry) => sum + entry.text.length, 0);
    for (const entry of entries) {
      this.add(entry, entry.text.length / (total / this.size));
    }
  }

  /**
   * @param {Entry} entry
   * @param {number} length of its text, where 1 is the average
   */
  add(entry, length) {
    const { title, text, phrases = "" } = entry;
    const words = wordsOf(`${title} ${text}`);
    const counts = new Map();
    for (const term of termsOf(words)) {
      counts.set(term, (counts.get(term) || 0) + 1);
    }
    const damping = 1 + LENGTH_WEIGHT * (length - 1);
    for (const [term, count] of counts) {
      this.raise(entry, [term], count / (count + damping));
    }
    this.raise(entry, termsOf(wordsOf(title)), TITLE_WEIGHT);
    this.raise(entry, termsOf(words.slice(0, OPENING_WORDS)), OPENING_WEIGHT);
    this.raise(entry, phrases.split(",").map(wordsOf).flatMap(termsOf),
      PHRASES_WEIGHT);
  }

  /**
   * @param {Entry} entry
   * @param {string[]} terms
   * @param {number} weight what each distinct term gains in that entry
   */
  raise(entry, terms, weight) {
    for (const term of new Set(terms)) {
      const weights = this.weights.get(term) || new Map();
      weights.set(entry, (weights.get(entry) || 0) + weight);
      this.weights.set(term, weights);
    }
  }

  /**
   * @param {string} text
   * @returns {[Entry, number][]} entries with their scores, the best first
   */
  find(text) {
    const scores = new Map();
    for (const term of new Set(termsOf(wordsOf(text)))) {
      const weights = this.weights.get(term) || new Map();
      let rarity = Math.log(1 + this.size / weights.size);
      if (term.includes(" ")) {
        rarity *= PAIR_WEIGHT;
      } else if (NAME.test(term)) {
        rarity *= NAME_WEIGHT;
      }
      for (const [entry, weight] of weights) {
        scores.set(entry, (scores.get(entry) || 0) + weight * rarity);
      }
    }
    return [...scores].sort((a, b) => b[1] - a[1]);
  }
}

class Ranking {
  /** @param {Entry[]} entries all pages and sections, from MkDocs */
  constructor(entries) {
    const isSection = entry => entry.location.includes("#");
    this.pages = new Index(entries.filter(entry => !isSection(entry)));
    this.sections = new Index(entries.filter(isSection));
  }

  /**
   * @param {string} text what the reader has typed
   * @returns {{page: Entry, sections: Entry[]}[]} the best first
   */
  find(text) {
    const found = new Map();
    for (const [page, score] of this.pages.find(text)) {
      found.set(page.location,
        { page, sections: [], score: score * PAGE_WEIGHT });
    }
    for (const [section, score] of this.sections.find(text)) {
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
