// SPDX-License-Identifier: MIT
//
// data.js - the first script of the HTML page: converts the data of the run to
// message arrows, member timelines (lanes) and lists.
//
// Visible items are found by binary search, so the cost of drawing does not
// grow with the length of the run.

/* global Folds */
/* exported byId, D, FAMILIES, R, DELAY, A, hidden, passes, shows, lower,
   arrowsIn, recordsIn, MEMBERS, STATES, CLIENTS, MARKED, FAULTROWS, word,
   requestOf, answerOf, outcomeOf, ms, describeArrow, describe, laneOf,
   clientOf, targetsOf, NEXT_FAULT, isLogLine, CROWDED, ownName, folds */

const byId = id => document.getElementById(id);
window.addEventListener("error", e => {
  document.body.dataset.error = e.message; });
const D = JSON.parse(byId("data").textContent);
const folds = new Folds(D.gaps);
const FAMILIES = { pre_vote: "pre-vote", vote: "vote", append: "append",
  heartbeat: "heartbeat", ack: "ack", other: "other" };

/* ---- names ---- */
const appOf = id => D.names[id - 1];
const ownName = id => appOf(id)
  || D.names_from !== null && id > 0 && "n" + (id - 1 + D.names_from);
const laneOf = id => ownName(id) || "member " + id;
const clientOf = id => D.focus && id === 0 ? "guilty" : "client " + id;
const targetsOf = f => f.text
  || f.targets.map(id => ownName(id) || id).join(" ");

/* ---- records ---- */
const R = D.records.map((line, at) => {
  const kind = D.kinds[line[3]], fields = {};
  for (let i = 2; i < kind.length; i++) {
    if (line[i + 2] !== null) fields[kind[i]] = line[i + 2];
  }
  return { at, t: line[0], member: line[1], term: line[2], kind: kind[0],
    level: kind[1], fields, arrow: null };
});
/* A program's calls of services, such as seq-kv, are among its log lines. */
const isLogLine = r => r.kind === "service.log" || r.kind === "program.log";

/* ---- arrows: one for each arrival, loss, and message in transit ---- */
function familyOf(kind, text) {
  if (kind.startsWith("pre_vote")) return "pre_vote";
  if (kind.startsWith("vote")) return "vote";
  if (kind === "append_result") return "ack";
  if (kind !== "append") return "other";
  return / entries=0 /.test(text) ? "heartbeat" : "append";
}
function usualDelay() {
  const all = [];
  for (const m of D.messages) if (m[7].length) all.push(m[7][0] - m[4]);
  all.sort((a, b) => a - b);
  return all.length ? Math.max(1, all[all.length >> 1]) : 1000;
}
const DELAY = usualDelay();
const A = [];
for (const m of D.messages) {
  const base = { from: m[0], to: m[1], kind: m[2], term: m[3], t0: m[4],
    record: m[5], text: m[6], family: familyOf(m[2], m[6]),
    answer: m[2].endsWith("_result"), part: 1, lost: null, copy: false,
    open: false, got: -1 };
  const add = more => {
    const arrow = Object.assign({}, base, more);
    A.push(arrow);
    for (const at of [base.record, arrow.got]) {
      if (at >= 0 && !R[at].arrow) R[at].arrow = arrow;
    }
  };
  for (let i = 0; i < m[7].length; i += 2) {
    add({ t1: m[7][i], got: m[7][i + 1], copy: i > 0 });
  }
  if (m[8] !== null) {
    const early = m[9] - m[4] < DELAY / 4;
    add({ lost: m[8], part: early ? 0.55 : 0.88,
      t1: early ? m[4] + DELAY * 0.55 : m[9] });
  } else if (!m[7].length) {
    add({ open: true, part: 0.7,
      t1: Math.min(D.to, m[4] + DELAY * 0.7) });
  }
}
A.sort((a, b) => a.t0 - b.t0);
if (D.program) {
  const types = new Set(A.filter(a => a.family === "other").map(a => a.kind));
  FAMILIES.other = word([...types].join(", "));
}
const LATEST = new Float64Array(A.length);
A.forEach((a, i) => {
  LATEST[i] = Math.max(a.t1, i > 0 ? LATEST[i - 1] : 0); });

/* ---- filters ---- */
const hidden = { family: new Set(), member: new Set(), lostOnly: false };
const passes = a => !hidden.family.has(a.family)
  && !hidden.member.has(a.from) && !hidden.member.has(a.to)
  && (!hidden.lostOnly || a.lost !== null);
/* These delivery records are shown as part of their message. */
const TRANSPORT = new Set(["sim.sent", "sim.arrived"]);
function shows(r) {
  if (r.member > 0 && hidden.member.has(r.member)) return false;
  if (TRANSPORT.has(r.kind) && (!r.arrow || r.arrow.record !== r.at)) {
    return false;
  }
  if (r.arrow && hidden.family.has(r.arrow.family)) return false;
  return !hidden.lostOnly || r.kind === "sim.lost"
    || Boolean(r.arrow && r.arrow.lost !== null);
}

/* The first index whose value is at least t. */
function lower(count, value, t) {
  let lo = 0, hi = count;
  while (lo < hi) {
    const mid = (lo + hi) >> 1;
    if (value(mid) < t) lo = mid + 1; else hi = mid;
  }
  return lo;
}
function arrowsIn(v) {
  const found = [];
  for (let i = lower(A.length, i => LATEST[i], v.from);
       i < A.length && A[i].t0 <= v.to; i++) {
    if (A[i].t1 >= v.from && passes(A[i])) found.push(A[i]);
  }
  return found;
}
function recordsIn(v) {
  const found = [];
  for (let i = lower(R.length, i => R[i].t, v.from);
       i < R.length && R[i].t <= v.to; i++) {
    if (shows(R[i])) found.push(R[i]);
  }
  return found;
}

/* ---- members over time ---- */
const DOWN = new Set(["sim.crash", "sim.kill", "sim.stop",
  "replica.stopped"]);
/* For a service other than luaraft, only the leaders are known. Its other
** members are shown as running, not as followers. See LeaderChange in
** trace.lua. */
const LEADERS = D.service ? D.service.leaders : [];
const HAS_ROLES = !D.program || R.some(r => r.kind === "raft.role");
function roleAt(member, t) {
  if (appOf(member) || !HAS_ROLES) return "running";
  if (!D.service) return "follower";
  const led = LEADERS.filter(l => l.time <= t
    && (l.member === member || l.leads === undefined)).pop();
  return led && led.member === member && led.leads !== false ? "leader"
    : "running";
}
/* The records may begin long after a member has started. */
function beginsDown(member) {
  if (D.down) return D.down.includes(member);
  const first = R.find(r => r.member === member && (DOWN.has(r.kind)
    || r.kind === "sim.start" || r.kind.startsWith("raft.")));
  return first ? first.kind === "sim.start"
    : R.some(r => r.kind === "sim.start");
}
function statesOf(member) {
  let now = { t0: D.from, term: 0,
    role: beginsDown(member) ? "down" : roleAt(member, D.from) };
  let next = 0;
  const parts = [], commits = [], cuts = [];
  const change = (t, role, term) => {
    if (role === now.role && term === now.term) return;
    now.t1 = t;
    if (now.t1 > now.t0) parts.push(now);
    now = { t0: t, role, term };
  };
  const lead = until => {
    for (; next < LEADERS.length && LEADERS[next].time <= until; next++) {
      const t = LEADERS[next].time;
      if (now.role !== "down") change(t, roleAt(member, t), 0);
    }
  };
  for (const r of R) {
    lead(r.t);
    if (r.member !== member) continue;
    if (DOWN.has(r.kind)) change(r.t, "down", now.term);
    else if (r.kind === "sim.start") change(r.t, roleAt(member, r.t),
      r.term);
    else if (r.kind === "raft.role") change(r.t, r.fields.to, r.term);
    else if (now.role !== "down" && r.term > now.term) {
      change(r.t, now.role, r.term);
    }
    if (r.kind === "raft.commit") commits.push([r.t, r.fields.index]);
    if (r.kind === "raft.truncate") cuts.push([r.t, r.fields.from]);
  }
  lead(D.to);
  now.t1 = D.to;
  parts.push(now);
  return { parts, commits, cuts };
}
const MEMBERS = [], CROWDED = D.nodes > 15;
for (let id = 1; id <= D.nodes; id++) MEMBERS.push(id);
const STATES = {};
for (const id of MEMBERS) STATES[id] = statesOf(id);

/* Distributes items with 'from' and 'to' over as few rows as possible. */
function pack(list, most) {
  const ends = [];
  for (const item of list) {
    let row = ends.findIndex(end => end <= item.from);
    if (row < 0) row = ends.length < most ? ends.length : most - 1;
    item.row = row;
    item.overlaps = ends[row] > item.from; // so it gets no label
    ends[row] = Math.max(ends[row] || 0,
      item.to === undefined ? D.to : item.to);
  }
  return Math.max(1, ends.length);
}
const CLIENTS = [];
for (const o of D.operations) {
  let client = CLIENTS.find(c => c.id === o.client);
  if (!client) CLIENTS.push(client = { id: o.client, list: [] });
  client.list.push(o);
}
const MARKED = D.operations.filter(o => o.marked);
CLIENTS.sort((a, b) => a.id - b.id);
for (const c of CLIENTS) {
  let latest = 0;
  c.rows = pack(c.list, 6);
  c.latest = c.list.map(o =>
    latest = Math.max(latest, o.to === undefined ? D.to : o.to));
}
const FAULTROWS = D.faults.length ? pack(D.faults, 5) : 0;
const NEXT_FAULT = new Map(); // in the same row
for (let row = 0; row < FAULTROWS; row++) {
  const list = D.faults.filter(f => f.row === row);
  list.forEach((f, i) => NEXT_FAULT.set(f, list[i + 1]));
}

/* ---- descriptions as text ---- */
function word(v) {
  const text = Array.from(typeof v === "string" ? v : JSON.stringify(v));
  return text.length > 40 ? text.slice(0, 39).join("") + "\u2026"
    : text.join("");
}
function bodyOf(value) {
  if (!value || !value.type) return word(value);
  const { type, ...rest } = value;
  return word(type) + (Object.keys(rest).length ? " " + word(rest) : "");
}
function requestOf(o) {
  /* Maelstrom's requests all travel as commands, and name their own type. */
  if (o.f === "write" && o.key === undefined && o.value && o.value.type) {
    return bodyOf(o.value);
  }
  return [o.f, o.key, o.value].filter(v => v !== undefined).map(word)
    .join(" ");
}
const reasonOf = text => typeof text === "string" ? text : word(text);
function answerOf(o) {
  const nothing = o.is_read ? "nil" : "ok";
  if (o.wrong) return "wrong: " + bodyOf(o.result);
  if (o.outcome === "ok") return (o.result === undefined ? nothing
    : (D.program ? bodyOf : word)(o.result))
    + (o.member ? " (" + laneOf(o.member) + ")" : "");
  if (o.refusal) return "refused: " + reasonOf(o.refusal);
  if (o.code === "apply_failed") return "error: " + reasonOf(o.result || "");
  return (o.outcome === "unknown" ? "unknown: " : "failed: ")
    + (o.code || "no answer");
}
function outcomeOf(a) {
  if (a.lost !== null) return "not delivered: " + a.lost;
  if (a.open) return "still in transit";
  return "arrived after " + ms(a.t1 - a.t0) + " ms"
    + (a.copy ? ", a copy" : "");
}
const ms = t => (t / 1000).toFixed(3);
function describeArrow(a) {
  return a.kind + " " + [a.from, a.to].map(id => ownName(id) || id)
    .join(" \u2192 ")
    + (a.text ? " (" + a.text + ")" : "") + ", " + outcomeOf(a);
}
function describe(r) {
  const f = r.fields;
  if (r.arrow && r.arrow.record === r.at) return describeArrow(r.arrow);
  if (isLogLine(r)) return f.text;
  if (r.kind === "raft.receive") {
    return "receives " + f.kind + " from " + f.from;
  }
  if (r.kind === "raft.role") return "becomes " + f.to
    + (f.reason ? ": " + f.reason : "");
  if (r.kind === "raft.vote") return (f.granted ? "votes for "
    : "does not vote for ") + f.for + (f.granted ? "" : ": " + f.reason);
  return r.kind + " " + Object.keys(f).filter(k => f[k] !== "")
    .map(k => k + "=" + word(f[k])).join(" ");
}
