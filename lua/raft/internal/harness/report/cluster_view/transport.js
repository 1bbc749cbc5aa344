// SPDX-License-Identifier: MIT
//
// transport.js - the controls of time: play, step, speed and the time line.

/* global h, keyButton, SPEEDS, termClass */
/* exported drawTransport */

const SLOTS = 400; // the time line draws at most one mark of a sort per slot
const ICONS = { play: "M6 3l12 7-12 7z", pause: "M5 3h4v14h-4zM11 3h4v14h-4z",
  back: "M4 4h2v12h-2zM16 4v12l-9-6z", forward: "M14 4h2v12h-2zM4 4v12l9-6z" };

function iconButton(icon, title, key, onclick) {
  return h("button.icon", { type: "button", title, "aria-label": title,
    "data-key": key, class: key === " " && "primary", onclick },
  h("svg", { viewBox: "0 0 20 20" }, h("path", { d: ICONS[icon] })));
}

/** Keeps the last item of each slot. */
function thinned(items, slotOf) {
  return [...new Map(items.map(item => [Math.round(slotOf(item)), item]))
    .values()];
}

function drawMarks(playback, span) {
  const share = (from, to) => playback.folds.between(from, to) / span;
  const slot = t => share(playback.from, t) * SLOTS;
  const percent = (t, from = playback.from) =>
    (share(from, t) * 100).toFixed(2) + "%";
  const marks = (sort, counts) => thinned(counts.filter(Boolean)
    .map(count => playback.timeAt(count)), slot)
    .map(t => h("i", { class: sort, style: "left:" + percent(t) }));
  const isRequest = count => playback.frames[count - 1].calls;
  const reigns = thinned(playback.reigns, reign => slot(reign.t));
  return h("div.marks", { "aria-hidden": "true" },
    h("i.known", { style: "width:" + percent(playback.to) }),
    reigns.map(({ t, id, term }, i) => {
      const end = i + 1 < reigns.length ? reigns[i + 1].t : playback.to;
      return id && h("i.reign", { class: termClass(term),
        style: `left:${percent(t)};width:${percent(end, t)}` },
      share(t, end) > 0.07 && id + " leads");
    }),
    playback.folds.gaps.map(([from, to]) => from >= playback.from && h("i.gap",
      { style: `left:${percent(from)};width:${percent(to, from)}` })),
    marks("action request", playback.actions.filter(isRequest)),
    marks("action", playback.actions.filter(count => !isRequest(count))),
    marks("note", playback.notes),
    marks("violation", [playback.violated]),
    marks("solved", [playback.solved]));
}

let drawnMarks = {};

function drawTimeLine(view) {
  const { player } = view, { playback } = player;
  const offset = t => playback.folds.between(playback.from, t);
  const length = Math.max(1, offset(playback.to));
  // A growing playback gets room ahead, so that its marks mostly stand still.
  let span = view.canGrow() ? 1e6 : length;
  while (span < length) span *= 1.5;
  const version = [playback.frames.length, playback.to, span].join();
  if (drawnMarks.frames !== playback.frames || drawnMarks.version !== version) {
    drawnMarks = { frames: playback.frames, version,
      tag: drawMarks(playback, span) };
  }
  return h("div.timeline", drawnMarks.tag,
    h("input", { type: "range", "aria-label": "time", min: 0, max: span,
      step: "any", value: offset(player.t),
      "aria-valuetext": view.clock(player.t),
      oninput: ({ target }) => {
        player.seekTime(
          Math.round(playback.folds.after(playback.from,
            Number(target.value))));
        target.value = offset(player.t);
      } }));
}

function drawTransport(view) {
  const { player } = view;
  return h("div.transport",
    iconButton("back", "One event back (←)", "ArrowLeft", () => player.back()),
    iconButton(player.isPlaying ? "pause" : "play",
      player.isPlaying ? "Pause (Space)" : "Play (Space)", " ",
      () => view.playOrPause()),
    iconButton("forward", "One event forward (→)", "ArrowRight",
      () => view.forward()),
    h("time", view.clock(player.t)), drawTimeLine(view),
    h("select.speed", { "aria-label": "speed", title: "Speed (+ and −)",
      value: player.speed,
      onchange: event => { player.speed = Number(event.target.value); } },
    SPEEDS.map(speed => h("option", { value: speed }, speed + "×"))),
    keyButton("Heartbeats", "q",
      () => { player.showsRoutine = !player.showsRoutine; },
      { "aria-pressed": String(player.showsRoutine),
        title: "Show heartbeats and other routine events" }));
}
