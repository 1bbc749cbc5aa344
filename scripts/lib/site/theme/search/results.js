// SPDX-License-Identifier: MIT
//
// results.js - shows the results of the search while the reader types.

/* global Ranking, TEXTS */

const PAGES_SHOWN = 15;
const SECTIONS_SHOWN = 3;
const EXCERPT_LENGTH = 180;

/**
 * @param {string} tag
 * @param {{location: string, title: string}} entry
 * @returns {HTMLElement} with a link to the entry
 */
function linked(tag, entry) {
  const element = document.createElement(tag);
  const link = element.appendChild(document.createElement("a"));
  link.href = entry.location;
  link.textContent = entry.title.replace(/`/g, "");
  return element;
}

/**
 * @param {Ranking} ranking
 * @param {string} text
 */
function show(ranking, text) {
  const found = ranking.find(text).slice(0, PAGES_SHOWN);
  const list = document.getElementById("results");
  list.textContent = "";
  for (const { page, sections } of found) {
    list.append(linked("h2", page));
    for (const section of sections.slice(0, SECTIONS_SHOWN)) {
      const excerpt = section.text.replace(/^# ?| (?=[,.:] )/g, "")
        .slice(0, EXCERPT_LENGTH);
      list.appendChild(linked("p", section)).append(`${excerpt} …`);
    }
  }
  let status = `The best pages for “${text}”:`;
  if (text.trim() === "") {
    status = "Type a name or a question.";
  } else if (found.length === 0) {
    status = `No page has “${text}”.`;
  }
  document.getElementById("status").textContent = status;
}

const input = document.querySelector("input");
input.value = new URLSearchParams(location.search).get("q") || "";
input.focus();
setTimeout(() => { // lets the browser draw the page first
  const ranking = new Ranking(TEXTS);
  show(ranking, input.value);
  input.form.addEventListener("submit", event => event.preventDefault());
  input.addEventListener("input", () => {
    history.replaceState(null, "", `?q=${encodeURIComponent(input.value)}`);
    show(ranking, input.value);
  });
}, 20);
