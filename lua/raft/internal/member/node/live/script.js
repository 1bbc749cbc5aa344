// SPDX-License-Identifier: MIT
//
// script.js - the script of a member's status page, which polls /cluster once
// a second.
//
// The script sets only textContent, and only when the text has changed. This
// way a screen reader keeps its position and does not repeat the summary.

"use strict";
const EVERY_MS = 1000, TIMEOUT_MS = 5000, POINTS = 60, NONE = "–";
const WINDOW_US = 10e6; // latencies are measured over this window
const byId = id => document.getElementById(id);
const statusOf = member => member && member.status || {};
const sum = list => list.reduce((a, b) => a + b, 0);
let samples = [], points = [], paused = false, updated = null;

function put(element, text, kind) {
  if (element.textContent !== text) element.textContent = text;
  if (kind !== undefined) element.className = kind;
}
const add = (parent, tag) => parent.appendChild(document.createElement(tag));
function resize(parent, length, make) {
  while (parent.children.length > length) parent.lastElementChild.remove();
  while (parent.children.length < length) make(parent);
}

// ---- numbers

const count = n => n === undefined ? NONE : Math.round(n).toLocaleString("en");
const several = (n, one, more) => `${count(n)} ${n === 1 ? one : more}`;
function scaled(n, step, units) {
  if (n === undefined) return NONE;
  let i = 0;
  for (; n >= step && i < units.length - 1; i++) n /= step;
  return `${n.toFixed(n < 10 && i > 0 ? 1 : 0)}\u00a0${units[i]}`;
}
const bytes = n => scaled(n, 1024, ["B", "KiB", "MiB", "GiB", "TiB"]);
const bound = us => us === undefined ? NONE
  : us > 2 ** 22 ? "> 4 s" : "≤\u00a0" + scaled(us, 1000, ["µs", "ms", "s"]);

// Bucket i counts durations of at most 2^i microseconds.
function quantile(buckets, part) {
  let left = sum(buckets) * part;
  return left > 0 ? 2 ** buckets.findIndex(n => (left -= n) <= 0) : undefined;
}

// Sums the increase of the members' histograms since an earlier sample.
function growth(members, earlier, key) {
  const total = [];
  for (const { id, status } of members) {
    const before = statusOf(earlier.members.find(m => m.id === id))[key];
    if (!before || !status || !status[key]) continue;
    const restarted = status[key].some((n, i) => n < before[i]);
    status[key].forEach((n, i) => {
      total[i] = (total[i] || 0) + n - (restarted ? 0 : before[i]);
    });
  }
  return total;
}

// ---- what is wrong

// Only a leader knows a lag, and only once the member has confirmed an entry.
function lagOf(id, leader) {
  if (leader && id === leader.id) return NONE;
  const peer = leader && leader.members.find(m => m.id === id);
  return peer && peer.match > 0 ? several(peer.lag, "entry", "entries")
    : "unknown";
}

// A member without troubles may send {} instead of [].
const troublesOf = status => Array.from(status && status.troubles || []);
const isCritical = trouble => trouble.severity === "critical";

// Returns the troubles of a member that the page does not show in another way:
// as a missing leader, or as an unreachable member.
function troubles(status, members, leader) {
  return troublesOf(status).filter(({ name, peer }) =>
    (leader || name !== "no_leader")
    && !members.some(m => m.id === peer && !m.status));
}

// Says which work of the cluster as a whole has stopped, if any.
function stoppage(leader) {
  const has = (...names) =>
    troublesOf(leader).some(trouble => names.includes(trouble.name));
  return !leader
    ? "Writes and linear reads have stopped: no leader is reachable from here."
    : troublesOf(leader).some(trouble => trouble.code)
      ? "Writes and linear reads have stopped."
    : has("commit_stuck", "disk_full") ? "Writes have stopped."
    : has("all_commands_fail") && "Every write fails.";
}

// Names the unreachable members, and warns if one more would lose the quorum.
function absences(members, leader) {
  const ids = members.filter(m => !m.status).map(m => String(m.id));
  const voters = members.filter(m => !m.learner);
  const present = voters.filter(m => m.status).length;
  return [
    ids.length === 1 && `Member ${ids[0]} is unreachable.`,
    ids.length > 1
      && `Members ${new Intl.ListFormat("en").format(ids)} are unreachable.`,
    leader && present < voters.length
      && present === Math.floor(voters.length / 2) + 1
      && "One more failure may stop the cluster."
  ].filter(Boolean);
}

// Members with the same troubles share a sentence.
function complaints(members, leader) {
  const ids = new Map();
  for (const { id, status } of members.filter(m => m.status)) {
    const own = troubles(status, members, leader);
    const text = own.map(trouble => textOf(trouble.text)).join("; ")
      || leader && status.leader !== leader.id && "does not follow the leader";
    if (text) ids.set(text, [...ids.get(text) || [], String(id)]);
  }
  return [...ids].map(([text, list]) => (list.length > 1 ? "Members" : "Member")
    + ` ${new Intl.ListFormat("en").format(list)}: ${text}`
    + (/[.?]$/.test(text) ? "" : "."));
}

function showSummary(members, leader) {
  const stopped = stoppage(leader);
  const found = [stopped, ...absences(members, leader),
    ...complaints(members, leader)].filter(Boolean);
  const isGrave = stopped
    || members.some(m => troublesOf(m.status).some(isCritical));
  put(byId("summary"), found.join(" ")
    || `Healthy. Member ${leader.id} leads, and every member answers.`,
    isGrave ? "error" : found.length ? "warn" : "good");
}

// ---- the parts of the page

function drawLine(key) {
  const top = Math.max(0, ...points.map(point => point[key] || 0));
  const step = (POINTS - 1) / Math.max(points.length - 1, 1);
  byId(key + "-line").setAttribute("d", points.map((point, i) =>
    point[key] === undefined ? ""
    : (i === 0 || points[i - 1][key] === undefined ? "M" : "L")
      + `${i * step} ${20 - 18 * point[key] / (top || 1)}`
      + `h${points.length === 1 ? step : 0}`
  ).join(""));
  return top;
}

function failedShare(members) {
  const total = key =>
    sum(members.map(m => (statusOf(m).recent_commands || {})[key] || 0));
  return total("failed") / total("count");
}

function showTiles(view, leader) {
  const highest = key =>
    Math.max(0, ...view.members.map(m => statusOf(m)[key] || 0));
  const last = samples.at(-2);
  const recent = growth(view.members, samples[0], "propose_us");
  const rate = last && leader && sum(growth(view.members, last, "propose_us"))
    * 1e6 / (view.clock_us - last.clock_us);
  const latency = quantile(recent, 0.99);
  if (last) { // the member may repeat its previous answer
    points = [...points.filter(point => point.us !== view.clock_us),
      { rate, latency, us: view.clock_us }].slice(-POINTS);
  }
  put(byId("leader"), leader ? `Member ${leader.id}` : "None");
  put(byId("term"), `term ${count(leader ? leader.term : highest("term"))}`);
  put(byId("commit"), count(highest("commit")));
  put(byId("waiting"), `${count(highest("pending_proposals"))} waiting`);
  put(byId("rate"), count(rate));
  const peak = drawLine("rate"), share = failedShare(view.members);
  put(byId("rate-note"), share > 0
    ? `${share < 0.01 ? "< 1" : Math.floor(share * 100)}% of recent writes fail`
    : `peak ${count(peak)}`, share > 0 ? "note error" : "note");
  put(byId("latency"), bound(latency));
  put(byId("latency-note"), latency ? `median ${bound(quantile(recent, 0.5))}`
    : leader ? "no recent writes" : "unknown");
  drawLine("latency");
}

function addRow(body) {
  const row = add(body, "tr");
  document.querySelectorAll("thead th").forEach((head, i) => {
    const cell = add(row, i === 0 ? "th" : "td");
    if (i === 0) cell.scope = "row";
    cell.dataset.label = head.textContent.trim();
    add(cell, "span");
    add(cell, "small");
  });
}

// Returns the text, the note and the CSS classes for each column of a row.
function cellsOf(member, members, leader) {
  const status = statusOf(member);
  const wrong = troubles(status, members, leader);
  const names = new Set(wrong.map(({ name }) => name.replaceAll("_", " ")));
  const role = member.learner ? "learner"
    : status.witness && status.role === "follower" ? "witness"
    : status.role && status.role.replace("_", "-");
  return [
    [`Member ${member.id}`, member.address],
    !member.status ? ["unreachable", member.error, "error"]
      : [role, [...names].join(", "),
        status === leader && !wrong.some(isCritical) ? "good" : "",
        wrong.some(isCritical) ? "error" : "warn"],
    [count(status.term)],
    [count(status.applied)],
    [lagOf(member.id, leader)],
    [bound(quantile(growth([member], samples[0], "sync_us"), 0.99))],
    [bytes(status.log_bytes)],
    status.disk_bytes
      ? [bytes(status.disk_free_bytes), `of ${bytes(status.disk_bytes)}`]
      : [NONE]
  ];
}

function showMembers(members, leader) {
  resize(byId("members"), members.length, addRow);
  members.forEach((member, i) => {
    const cells = cellsOf(member, members, leader);
    cells.forEach(([text, note, kind, noteKind], column) => {
      const cell = byId("members").rows[i].cells[column];
      put(cell.firstChild, text, kind || "");
      put(cell.lastChild, note || "", noteKind || "");
      cell.className = text === NONE ? "empty" : "";
    });
  });
}

// A text that is not UTF-8 arrives as { $bytes: "00ff" }.
const textOf = value => typeof value === "string" ? value
  : new TextDecoder().decode(
    Uint8Array.from(value.$bytes.match(/../g), pair => parseInt(pair, 16)));

function showEvents(view) {
  put(byId("events-title"), `Recent events of member ${view.id}`);
  resize(byId("events"), view.events.length, list => {
    const item = add(list, "li");
    for (const tag of ["time", "span", "code"]) add(item, tag);
  });
  view.events.forEach((event, i) => {
    const [time, level, text] = byId("events").children[i].children;
    put(time, new Date(event.time_us / 1000).toLocaleString("sv"));
    put(level, `${event.level}, term ${event.term}`, event.level);
    put(text, textOf(event.text));
  });
}

// A host that waits for its peers is no member yet, and has the id 0.
const nameOf = view => view.id ? `Member ${view.id}`
  : `Host ${textOf(view.address || location.host)}`;

// Links to the pages of the other members, which serve HTTP at their addresses.
function showOthers(view) {
  const others = view.members.filter(m => m.id !== view.id);
  resize(byId("others"), others.length, list => add(list, "a"));
  others.forEach(({ id, address }, i) => {
    const link = byId("others").children[i];
    link.href = `${location.protocol}//${address}/`;
    put(link, `Open member ${id} at ${address}`);
  });
}

function show(view) {
  const leader = view.members.map(m => m.status)
    .filter(status => status && status.role === "leader")
    .sort((a, b) => b.term - a.term)[0];
  samples = [...samples.filter(old => old.clock_us < view.clock_us
    && view.clock_us - old.clock_us < WINDOW_US), view];
  updated = new Date().toLocaleTimeString("sv");
  document.title = `${textOf(view.cluster_name)} – luaraft`;
  put(byId("name"), textOf(view.cluster_name));
  put(byId("source"),
    `luaraft cluster, seen from ${nameOf(view).toLowerCase()}`);
  byId("others").hidden = true;
  byId("data").hidden = !view.id;
  byId("data").className = "";
  if (!view.id) {
    put(byId("summary"), "This host has no log yet, and waits for its peers: "
      + textOf(view.waiting_for || "starting"), "error");
    return;
  }
  showSummary(view.members, leader);
  showOthers(view);
  showTiles(view, leader);
  showMembers(view.members, leader);
  showEvents(view);
}

function showOutdated(why, kind) {
  byId("data").className = "outdated";
  put(byId("summary"), byId("data").hidden ? why
    : `${why} The figures below are from ${updated}.`, kind);
}

// ---- asking

async function update() {
  const member = samples.length ? nameOf(samples.at(-1)) : "This member";
  let view, why = `${member} does not answer.`;
  try {
    // A relative URL would inherit the page's password, which fetch refuses.
    const response = await fetch(
      new URL("cluster", location.origin + location.pathname),
      { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const body = await response.json();
    if (response.ok) view = body;
    else why = `${member} refuses: ${body.message}.`;
  } catch {
    // 'why' already says that the member does not answer.
  }
  if (paused) return;
  if (view) return show(view);
  showOutdated(why, "error");
  byId("others").hidden = false;
}

async function repeat() {
  const next = performance.now() + EVERY_MS;
  try {
    if (!paused) await update();
  } finally {
    setTimeout(repeat, next - performance.now());
  }
}

byId("pause").addEventListener("click", () => {
  paused = !paused;
  put(byId("pause"), paused ? "Resume" : "Pause");
  if (paused) showOutdated("Paused.", "");
});
repeat();
