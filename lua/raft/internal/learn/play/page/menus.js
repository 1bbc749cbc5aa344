// SPDX-License-Identifier: MIT
//
// menus.js - choosing what to play: stories, challenges and known bugs.

/* global h, keyButton, listOf, textOf */
/* exported drawLibrary, drawBugMenu, drawChallenge */

function drawLibrary(view) {
  const { setup } = view.player.playback;
  const item = (request, isCurrent, title, text) => h("button.item", {
    type: "button", "data-story": request.story,
    "data-challenge": request.challenge,
    "aria-current": isCurrent && "true",
    onclick: event => {
      event.target.closest("dialog").close();
      view.open({ do: "open", ...request });
    } }, h("span", textOf(title)), text && h("small", textOf(text)));
  return h("div.shelves",
    h("div", h("h2", "Free play"),
      item({}, !setup.story && !setup.challenge,
        setup.has_file ? "Your file, from the start" : "A new cluster"),
      h("h2", "Challenges"),
      listOf(setup.challenges).map(({ name, title, goal }) =>
        item({ challenge: name }, name === setup.challenge, title, goal))),
    h("div", h("h2", "Stories ", h("small", "from the paper, step by step")),
      h("div.columns", listOf(setup.stories).map(({ name, title }) =>
        item({ story: name }, name === setup.story, title)))));
}

/** A dialog, because each choice restarts the run. */
function drawBugMenu(view) {
  const { bugs, bug } = view.player.playback.setup;
  return [h("p.soft", "The run starts again, with this mistake in the engine."),
    h("div.columns", [{ name: "", text: "the correct engine" }, ...listOf(bugs)]
      .sort((a, b) => a.name < b.name ? -1 : 1)
      .map(({ name, text }) => h("button.item", { type: "button",
        "data-bug": name, "aria-current": name === (bug || "") && "true",
        onclick: event => {
          event.target.closest("dialog").close();
          view.open({ do: "bug", name });
        } }, h("span", name || "No bug"), h("small", textOf(text)))))];
}

/** The goal of the challenge, with its hint. */
function drawChallenge(view) {
  const { playback } = view.player, { setup } = playback;
  const challenges = listOf(setup.challenges);
  const place = challenges.findIndex(({ name }) => name === setup.challenge);
  if (place < 0) return null;
  const { name, goal, hint } = challenges[place], next = challenges[place + 1];
  const begin = challenge => () => view.open({ do: "open", challenge });
  return h("section.card.challenge",
    { key: setup, class: playback.solved > 0 && "solved" },
    h("div.head", h("h2", playback.solved ? "✓ Solved"
      : `Challenge ${place + 1} of ${challenges.length}`),
    keyButton("start again", undefined, begin(name), { class: "plain" })),
    h("p", textOf(goal)),
    playback.solved ? next && keyButton("Next challenge", undefined,
      begin(next.name), { class: "primary" })
      : h("details", h("summary", "Hint"), h("p", textOf(hint))));
}
