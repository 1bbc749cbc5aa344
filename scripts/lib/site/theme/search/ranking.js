// SPDX-License-Identifier: MIT
//
// ranking.js - finds the pages and sections that match some words.
//
// MkDocs' own search reads lunr's query language, in which "--dry-run" and
// "client:lock" are errors. Here all input is plain words.

/* global lunr */
/* exported Ranking */

/**
 * A page or a section. Its phrases come from docs/search.txt.
 * @typedef {{location: string, title: string, text: string, phrases?: string}}
 *   Entry
 */

const TITLE_WEIGHT = 0.5; // added to a text, which begins with its title
const PHRASES_WEIGHT = 2;
const PAIR_WEIGHT = 1.2; // of two neighbouring words in a title or a phrase
const PAGE_WEIGHT = 1; // of the whole page, beside that of its best section
const LENGTH_WEIGHT = 0.25; // from 0 to 1: how much a long text counts less
const NAME_WEIGHT = 3; // of entry_bytes as a whole, beside its parts

// Few readers look for these pages, which use the same words as the others.
const REMOTE = /^(internals\/|lua\/|architecture|bugs|glossary|older|index)/;
const REMOTE_WEIGHT = 0.6;
// A reader who types no name is better served by a guide.
const REFERENCE_WEIGHT = 0.8;

const NAME = /\w[._:-]\w/;

// Words that readers use in place of the manual's, whatever the subject.
const SYNONYMS = new Map(Object.entries({
  cert: "certificate", certs: "certificate", instance: "member", lost: "lose",
  max: "maximum", node: "member", nodes: "member", quorum: "majority",
  ram: "memory", replica: "member", replicas: "member", server: "member",
  servers: "member", ssl: "tls",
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
      stem = String(lunr.stemmer(new lunr.Token(SYNONYMS.get(word) || word)));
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
 * @param {string} text phrases with commas between them
 * @returns {string[]} the pairs of neighbouring words, whatever their order
 */
function pairsOf(text) {
  return text.split(",").map(wordsOf).flatMap(words =>
    words.slice(1).map((word, i) => [word, words[i]].sort().join(" ")));
}

/**
 * @param {Entry[]} entries
 * @returns {lunr.Index} whose references are places in that list
 */
function indexOf(entries) {
  const builder = new lunr.Builder();
  builder.field("title", { boost: TITLE_WEIGHT });
  builder.field("phrases", { boost: PHRASES_WEIGHT });
  builder.field("pairs", { boost: PAIR_WEIGHT });
  builder.field("text");
  builder.b(LENGTH_WEIGHT);
  entries.forEach(({ title, text, phrases = "" }, id) => {
    builder.add({ id, title: wordsOf(title), phrases: wordsOf(phrases),
      pairs: pairsOf(`${title},${phrases}`),
      text: wordsOf(`${title} ${phrases} ${text}`) });
  });
  return builder.build();
}

/**
 * @param {lunr.Index} index
 * @param {string} text
 * @returns {{ref: string, score: number}[]} the best first. An entry loses
 *   for each word that it lacks.
 */
function matchesOf(index, text) {
  const words = wordsOf(text);
  if (words.length === 0) {
    return [];
  }
  const matches = index.query(query => {
    for (const word of words) {
      query.term(word, { boost: NAME.test(word) ? NAME_WEIGHT : 1 });
    }
    query.term(pairsOf(text), { fields: ["pairs"] });
  });
  for (const match of matches) {
    const found = words.filter(word => word in match.matchData.metadata);
    match.score *= found.length / words.length;
  }
  return matches.sort((a, b) => b.score - a.score);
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
    const found = new Map();
    for (const { ref, score } of matchesOf(this.pageIndex, text)) {
      const page = this.pages[ref];
      found.set(page.location,
        { page, sections: [], score: score * PAGE_WEIGHT });
    }
    for (const { ref, score } of matchesOf(this.sectionIndex, text)) {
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
