// SPDX-License-Identifier: MIT
//
// logs.js - draws the logs as the Raft paper does: a row for each member, and a
// box with its term for each entry.

/* global h, listOf, shorten, termAt, termClass, textOf */
/* exported drawLogs, drawSmallLogs, logsLegend, drawStates, entryStatus */

const LOGS = { width: 540, left: 44, top: 20, row: 47, box: 34, fewest: 8,
  most: 14 };
const SMALL_LOGS = { columns: 6, box: 15 };
const KIND_LABELS = new Map([["noop", "no-op"], ["configuration", "members"]]);

function entryStatus(member, index) {
  if (index <= member.commit) return "committed";
  return index <= member.durable ? "durable" : "volatile";
}

/** The indexes to draw: those up to 'end', unless 'anchor' is earlier. */
function logRange(end, columns, anchor) {
  const first = Math.max(1, Math.min(end - columns + 1, anchor || Infinity));
  return Array.from({ length: columns }, (_, i) => first + i);
}

function entryBox(member, index, size, label) {
  const term = termAt(member, index);
  const box = { x: 1, width: size.width - 2, height: size.height,
    rx: size.height / 8 };
  if (index <= member.base) {
    return h("g.entry.compacted", h("rect", box),
      label && h("text.content", { x: size.width / 2, y: size.height / 2 + 4 },
        size.width > 50 ? "snapshot" : "snap"));
  }
  if (term === undefined) return h("g.entry.empty", h("rect", box));
  const content = size.width > 50 && shorten(label, 9).trim();
  return h("g.entry", { "data-term": term,
    class: termClass(term) + " " + entryStatus(member, index) },
  h("rect", box),
  h("text.number", { x: size.width / 2,
    y: content ? 16 : size.height * 0.5 + (label ? 5.5 : 3.5) }, term),
  content && h("text.content", { x: size.width / 2, y: 29 }, content),
  label && index <= member.applied && h("path.applied",
    { d: `M${size.width - 13} 7l3 3 5-6` }));
}

/** What the leader believes of a follower's log, below that log. */
function drawProgress(peer, indexes, width) {
  const first = indexes[0], y = LOGS.box + 6;
  const edge = index => LOGS.left
    + Math.max(0, Math.min(indexes.length, index - first + 1)) * width;
  return h("g.progress", { "data-match": peer.match, "data-next": peer.next },
    h("path.match", { d: `M${LOGS.left} ${y}H${edge(peer.match)}` }),
    peer.match >= first - 1
      && h("circle", { cx: edge(peer.match), cy: y, r: 3.5 }),
    indexes.includes(peer.next) && h("path.next",
      { d: `M${edge(peer.next) - width / 2} ${y - 5}l6 9h-12z` }));
}

function drawLog(view, member, row, indexes, leader) {
  const playback = view.player.playback, id = member.id;
  const width = (LOGS.width - LOGS.left - 4) / indexes.length;
  const peer = leader && listOf(leader.peers).find(p => p.id === id);
  const leads = member.role === "leader" && member.state !== "down";
  const who = { type: "member", id };
  return h("g.log", { "data-log": id, class: member.state,
    transform: `translate(0 ${LOGS.top + row * LOGS.row})` },
  h("g.owner", { onclick: () => view.choose(who),
    class: termClass(member.term) + (leads ? " leads" : "")
      + view.chosenClass(who) },
  h("circle", { cx: 19, cy: 17, r: 15 }), h("text", { x: 19, y: 22.5 }, id)),
  indexes.map((index, i) => {
    const term = termAt(member, index), entry = playback.entry(index, term);
    const choice = { type: "entry", id, index };
    return h("g", { transform: `translate(${LOGS.left + i * width} 0)`,
      "data-index": index, class: view.chosenClass(choice),
      onclick: term === undefined ? null : () => view.choose(choice) },
    entryBox(member, index, { width, height: LOGS.box },
      entry.kind === "command" && entry.text
        || KIND_LABELS.get(entry.kind) || textOf(entry.kind) || " "));
  }),
  member.last > 0 && member.last < indexes[0] && h("text.behind",
    { x: LOGS.left + 8, y: 22 }, "← ends at " + member.last),
  peer && id !== leader.id && drawProgress(peer, indexes, width));
}

function drawLogs(view) {
  const { player, chosen } = view, moment = player.moment();
  const members = player.playback.ids().map(id => moment.member(id));
  const end = Math.max(0, ...members.map(m => m.last));
  const columns = end < LOGS.fewest || view.anchor ? LOGS.fewest
    : Math.min(LOGS.most, end + 1);
  // One more column than entries, for the leader's next index.
  const indexes = logRange(end + 1, columns, view.anchor);
  const width = (LOGS.width - LOGS.left - 4) / columns;
  const picked = chosen && chosen.type === "member" && moment.member(chosen.id);
  const leader = picked && listOf(picked.peers).length ? picked
    : moment.leader();
  const every = indexes[0] > 9000 ? 2 : 1;
  return h("svg.logs", { role: "img", "data-first": indexes[0],
    viewBox: `0 0 ${LOGS.width} ${LOGS.top + members.length * LOGS.row}`,
    "aria-label": members.map(m => `log of ${m.id}: terms `
      + indexes.map(i => termAt(m, i)).join(" ").trim()).join(", ") },
  h("g", indexes.map((index, i) => index % every === 0 && h("text.index",
    { x: LOGS.left + (i + 0.5) * width, y: 13 }, index))),
  members.map((member, row) => drawLog(view, member, row, indexes, leader)));
}

/** The logs of one moment in little space, for the steps of a story. */
function drawSmallLogs(moment, ids) {
  const members = ids.map(id => moment.member(id)), { box } = SMALL_LOGS;
  const end = Math.max(0, ...members.map(m => m.last));
  const indexes = logRange(end, SMALL_LOGS.columns);
  return h("svg.small", { "aria-hidden": "true",
    viewBox: `0 0 ${(indexes.length + 1) * box} ${members.length * box}` },
  members.map((member, row) => h("g.log",
    { transform: `translate(0 ${row * box})`, class: member.state },
    h("text.index", { x: 6, y: 11 }, member.id),
    indexes.map((index, i) => h("g",
      { transform: `translate(${(i + 1) * box} 1)` },
      entryBox(member, index, { width: box, height: box - 2 }))))));
}

function logsLegend() {
  const item = (name, shape) => h("span",
    h("svg", { viewBox: "0 0 20 20", "aria-hidden": "true" }, shape), name);
  const box = (status, more) => h("g.entry.term1", { class: status },
    h("rect", { x: 1, y: 1, width: 18, height: 18, rx: 3 }), more);
  return h("p.legend", item("in memory", box("volatile")),
    item("durable", box("durable")), item("committed", box("committed")),
    item("applied",
      box("committed", h("path.applied", { d: "M5 10l4 4 6-8" }))),
    item("match", h("g.progress", h("path.match", { d: "M0 10h14" }),
      h("circle", { cx: 14, cy: 10, r: 4 }))),
    item("next",
      h("g.progress", h("path.next", { d: "M10 4l8 12h-16z" }))));
}

/** For a program without logs: the fields of each member's state. */
function drawStates(view) {
  const moment = view.player.moment();
  const ids = view.player.playback.ids();
  if (!ids.some(id => listOf(moment.member(id).shown).length)) {
    return h("div.states", h("p", "No member shows a state."));
  }
  return h("div.states", ids.map(id => h("p", h("b", id),
    listOf(moment.member(id).shown).map(([name, value]) =>
      h("span", h("small", textOf(name)), " ", shorten(value, 60))))));
}
