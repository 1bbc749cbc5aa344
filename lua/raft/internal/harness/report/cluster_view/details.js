// SPDX-License-Identifier: MIT
//
// details.js - describes in words what was clicked, and the clients' calls.

/* global entryStatus, facts, h, listOf, messageName, roleName, shorten,
   termAt, textOf */
/* exported describeChoice, drawCalls, milliseconds */

const milliseconds = us => (us / 1000).toFixed(1) + " ms";

function describeMember(player, { id }) {
  const moment = player.moment(), m = moment.member(id);
  const names = ids => listOf(ids).join(" "), isUp = m.state !== "down";
  const leader = moment.leader();
  const peer = leader && listOf(leader.peers).find(p => p.id === id);
  return { title: `Member ${id}: ${roleName(m, moment) || "running"}`, pairs: [
    m.term > 0 && ["term", m.term + (m.vote ? ", voted for " + m.vote : "")],
    isUp && m.leader > 0 && m.leader !== id && ["follows", m.leader],
    isUp && Array.isArray(m.timer) && ["times out",
      "in " + milliseconds(Math.max(0, m.timer[1] - player.t))],
    m.last > 0 && ["log", `last ${m.last}, durable ${m.durable}`],
    m.last > 0 && isUp && ["commit", `${m.commit}, applied ${m.applied}`],
    m.base > 0 && ["snapshot", "up to " + m.base],
    peer && leader.id !== id
      && ["at leader", `match ${peer.match}, next ${peer.next}`],
    ["voters", names(m.voters)], ["old voters", names(m.outgoing)],
    ["learners", names(m.learners)], ...listOf(m.shown)] };
}

function describeMessage(player, { id }) {
  const { flying, lost } = player.moment();
  const m = flying.get(id) || lost.find(other => other.id === id);
  if (!m) return { title: "Message", pairs: [["state", "not in flight now"]] };
  const entries = listOf(m.entries).slice(0, 8).map(({ index, term }) => {
    const entry = player.playback.entry(index, term);
    return ["entry " + index,
      `term ${term}: ${textOf(entry.text || entry.kind)}`];
  });
  const loss = m.lost === "lost" ? "lost" : "lost: " + m.lost;
  return { title: `${m.from} → ${m.to}: ${messageName(m)}`, pairs: [
    ["kind", m.kind], ...listOf(m.fields),
    ...entries, m.lost ? ["state", loss] : ["arrives", m.due >= player.t
      ? "in " + milliseconds(m.due - player.t) : "when the member resumes"]] };
}

function describeLink(player, { from, to }) {
  const way = (a, b) =>
    [`${a} → ${b}`, player.moment().isCut(a, b) ? "cut" : "works"];
  return { title: `Link between ${from} and ${to}`,
    pairs: [way(from, to), way(to, from)] };
}

function describeEntry(player, { id, index }) {
  const moment = player.moment(), member = moment.member(id);
  const term = termAt(member, index), title = `Entry ${index} of member ${id}`;
  if (term === undefined) return { title, pairs: [["state", "not there"]] };
  const entry = player.playback.entry(index, term);
  const holders = player.playback.ids()
    .filter(other => termAt(moment.member(other), index) === term);
  const status = index <= member.applied ? "committed and applied"
    : { committed: "committed", volatile: "in memory only",
      durable: "durable; not known to be committed" }[
      entryStatus(member, index)];
  return { title, pairs: [["term", term], ["kind", entry.kind],
    ["content", entry.text !== entry.kind && entry.text], ["state", status],
    ["in the logs of", holders.join(" ")]] };
}

/** The heading and the facts of a member, message, link or entry. */
function describeChoice(player, choice) {
  const { title, pairs } = { member: describeMember, message: describeMessage,
    link: describeLink, entry: describeEntry }[choice.type](player, choice);
  return { title: h("h2", title), facts: facts(pairs) };
}

function outcomeOf({ kind, outcome, result }) {
  const text = textOf(result);
  if (outcome === "ok") {
    return !text || kind === "write" && text === "null" ? "ok" : "→ " + text;
  }
  const word = { open: "waiting", fail: "failed" }[outcome] || outcome;
  return text && text !== word ? word + ": " + text : word;
}

function drawCalls(moment) {
  return h("ul.calls", [...moment.calls].reverse().map(call => h("li",
    h("span", shorten(call.text, 24), h("small",
      call.kind === "write" ? "" : " " + textOf(call.kind),
      call.member ? " to " + call.member : "")),
    h("b", { class: call.mark || call.outcome }, outcomeOf(call),
      { wrong: " (wrong)", suspect: " (counterexample)" }[call.mark]))));
}
