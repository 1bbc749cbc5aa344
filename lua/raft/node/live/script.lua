-- SPDX-License-Identifier: MIT
--
-- script.lua - the script of a member's status page, which polls /cluster once
-- a second.
--
-- The script sets only textContent, and only when the text has changed. This
-- way a screen reader keeps its position and does not repeat the summary.

return [==[
"use strict";
const EVERY_MS = 1000, TIMEOUT_MS = 5000, POINTS = 60, NONE = "–";
const WINDOW_US = 10e6; // latencies are measured over this window
const LAG_MOST = 10000; // entries, as in docs/deploy/alerts.yaml
const byId = id => document.getElementById(id);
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
    const before = earlier.members.find(m => m.id === id)?.status?.[key];
    if (!before || !status?.[key]) continue;
    const restarted = status[key].some((n, i) => n < before[i]);
    status[key].forEach((n, i) => {
      total[i] = (total[i] ?? 0) + n - (restarted ? 0 : before[i]);
    });
  }
  return total;
}

// ---- what is wrong

const lagOf = (id, leader) => id === leader?.id ? undefined
  : leader?.members.find(m => m.id === id)?.lag;

function troubles(status, leader) {
  const days = (status.certificate_expires - Date.now() / 1000) / 86400;
  return [
    status.diverged && "results differ",
    status.disk_full ? "disk full"
      : status.disk_free_bytes < status.disk_bytes / 10 && "disk almost full",
    status.sync_stalled && "disk stalled",
    status.apply_stalled && "machine stalled",
    status.snapshot_awaited > 0 && "waits for a snapshot",
    status.key_bytes >= 0.8 * status.key_bytes_limit
      && "idempotency keys near their limit",
    lagOf(status.id, leader) > LAG_MOST && "far behind",
    days < 14 && (days < 0 ? "certificate expired" : "certificate expires soon")
  ].filter(Boolean);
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

function showSummary(members, leader) {
  const found = members.flatMap(({ id, status }) =>
    !status ? []
    : troubles(status, leader).length
      ? `Member ${id}: ${troubles(status, leader).join(", ")}.`
    : leader && status.leader !== leader.id
      ? `Member ${id} does not follow the leader.` : []);
  const isDown = !leader || members.some(m => m.status?.diverged);
  found.unshift(...absences(members, leader));
  if (!leader) found.unshift("No leader is reachable from here.");
  put(byId("summary"), found.join(" ")
    || `Healthy. Member ${leader.id} leads, and every member answers.`,
    isDown ? "error" : found.length ? "warn" : "good");
}

// ---- the parts of the page

function drawLine(key) {
  const top = Math.max(0, ...points.map(point => point[key] ?? 0));
  const step = (POINTS - 1) / Math.max(points.length - 1, 1);
  byId(key + "-line").setAttribute("d", points.map((point, i) =>
    point[key] === undefined ? ""
    : (points[i - 1]?.[key] === undefined ? "M" : "L")
      + `${i * step} ${20 - 18 * point[key] / (top || 1)}`
      + `h${points.length === 1 ? step : 0}`
  ).join(""));
  return top;
}

function showTiles(view, leader) {
  const highest = key =>
    Math.max(0, ...view.members.map(m => m.status?.[key] ?? 0));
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
  put(byId("term"), `term ${count(leader?.term ?? highest("term"))}`);
  put(byId("commit"), count(highest("commit")));
  put(byId("waiting"), `${count(highest("pending_proposals"))} waiting`);
  put(byId("rate"), count(rate));
  put(byId("rate-note"), `peak ${count(drawLine("rate"))}`);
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
function cellsOf(member, leader) {
  const status = member.status ?? {}, wrong = troubles(status, leader);
  const lag = lagOf(member.id, leader);
  const role = member.learner ? "learner" : status.role?.replace("_", "-");
  return [
    [`Member ${member.id}`, member.address],
    !member.status ? ["unreachable", member.error, "error"]
      : [role, wrong.join(", "), status === leader ? "good" : "", "warn"],
    [count(status.term)],
    [count(status.applied)],
    [lag === undefined ? NONE : several(lag, "entry", "entries")],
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
    cellsOf(member, leader).forEach(([text, note, kind, noteKind], column) => {
      const cell = byId("members").rows[i].cells[column];
      put(cell.firstChild, text, kind ?? "");
      put(cell.lastChild, note ?? "", noteKind ?? "");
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

function show(view) {
  const leader = view.members.map(m => m.status)
    .filter(status => status?.role === "leader")
    .sort((a, b) => b.term - a.term)[0];
  samples = [...samples.filter(old => old.clock_us < view.clock_us
    && view.clock_us - old.clock_us < WINDOW_US), view];
  updated = new Date().toLocaleTimeString("sv");
  document.title = `${textOf(view.cluster_name)} – luaraft`;
  put(byId("name"), textOf(view.cluster_name));
  put(byId("source"), `luaraft cluster, seen from member ${view.id}`);
  byId("data").hidden = false;
  byId("data").className = "";
  showSummary(view.members, leader);
  showTiles(view, leader);
  showMembers(view.members, leader);
  showEvents(view);
}

function showOutdated(why, kind) {
  byId("data").className = "outdated";
  put(byId("summary"),
    why + (updated ? ` The figures below are from ${updated}.` : ""), kind);
}

// ---- asking

async function update() {
  const member = samples.length ? `Member ${samples[0].id}` : "This member";
  let view, why = `${member} does not answer.`;
  try {
    // A relative URL would inherit the page's password, which fetch refuses.
    const response = await fetch(
      new URL("cluster", location.origin + location.pathname),
      { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const body = await response.json();
    if (response.ok) view = body;
    else why = `${member} refuses: ${body.message}.`;
  } catch {}
  if (paused) return;
  if (view) show(view);
  else showOutdated(why, "error");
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
]==]
