// SPDX-License-Identifier: MIT
//
// story.js - tells what happens: the sentence, the latest events, and the steps
// of a story. A step lasts from one call of cluster:note to the next.

/* global countWhile, drawSmallLogs, h, keyButton, textOf */
/* exported drawSentence, drawEvents, drawSteps */

const MOST_EVENTS = 14, MOST_STEPS = 24;

function sentenceOf(frame) {
  return textOf(frame.violation ? frame.violation.text
    : frame.text || frame.solved || frame.note);
}

/** The positions of the latest events, newest first. */
function latestEvents(player) {
  const stops = player.stops();
  const end = countWhile(stops, count => count <= player.count);
  return stops.slice(Math.max(0, end - MOST_EVENTS), end).reverse();
}

function drawSentence(view) {
  const { player } = view, { playback } = player, step = player.storyStep();
  const frame = player.latest(), { violation, solved } = frame;
  const isWaiting = player.t === playback.from && !player.isPlaying;
  let above = null, text = isWaiting && !violation ? "" : sentenceOf(frame);
  if (violation) {
    above = [h("b", "Violation: ", textOf(violation.name)), " ",
      textOf(violation.rule)];
  } else if (solved) {
    above = [h("b", "Solved"), " ", textOf(solved)];
    text = textOf(frame.text);
  } else if (player.count > playback.left) {
    above = h("b", "You have left the story");
  } else if (step >= 0) {
    // A story that was left has lost its later steps.
    const total = playback.left ? "" : ` of ${playback.notes.length}`;
    above = [h("b", `Step ${step + 1}${total}`), " ",
      textOf(playback.frames[playback.notes[step] - 1].note),
      !playback.left && player.isStoryOver() && h("b.end", "The end")];
    text = textOf(frame.text);
  }
  return h("div.sentence", { role: "status",
    "aria-live": player.isPlaying ? "off" : "polite",
    class: violation ? "violation" : solved && "solved" },
  above && h("p.above", above),
  h("p.now", text || !above && "Press Space to play, or → for one event."));
}

function drawEvents(view) {
  const { player } = view, { playback } = player;
  return h("ol.events", { "aria-label": "latest events" },
    latestEvents(player).map(count => {
      const frame = playback.frames[count - 1];
      return h("li", { onclick: () => player.seek(count),
        class: (frame.violation || frame.action) && "action" },
      h("time", view.clock(frame.t)), h("span", sentenceOf(frame)));
    }));
}

const smallLogs = new WeakMap(); // by the last frame of a step

function drawStep(player, step) {
  const { playback } = player, end = playback.stepEnd(step);
  const last = playback.frames[end - 1];
  const note = textOf(playback.frames[playback.notes[step] - 1].note);
  if (!smallLogs.has(last)) {
    smallLogs.set(last, drawSmallLogs(playback.at(end), playback.ids()));
  }
  return h("button.step", { type: "button", title: note,
    "aria-current": step === player.storyStep() && "step",
    onclick: () => player.seek(end) },
  playback.hasLogs && smallLogs.get(last), h("span", note));
}

/** A card for each step, with the logs as that step leaves them. */
function drawSteps(view) {
  const { player } = view, count = player.playback.notes.length;
  if (!count) return null;
  const first = Math.max(0,
    Math.min(count - MOST_STEPS, player.storyStep() - MOST_STEPS / 2));
  return h("div.steps", { role: "group", "aria-label": "steps of the story" },
    h("div.turn",
      keyButton("Next step", "n", () => player.forwardInStory(),
        { class: "primary", disabled: player.isStoryOver() }),
      keyButton("Previous", "b", () => player.backInStory())),
    h("div.cards", Array.from({ length: Math.min(count, MOST_STEPS) },
      (_, i) => drawStep(player, first + i))));
}
