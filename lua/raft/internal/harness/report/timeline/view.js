// SPDX-License-Identifier: MIT
//
// view.js - the last script of the HTML page: panning, zooming, filters and
// links.
//
// Everything can be done with the mouse or with the keyboard. The URL stores
// the visible time range, such as #t=1.25s&w=80ms, so that a link restores the
// view.

/* global byId, D, view, fillList, draw, markCharts, X, W, R, fitCanvas,
   colours, MEMBERS, STATES, MARKED, hidden, THICK, LINES, element, readColours,
   A, FAMILIES, DELAY, step, pick, canvas, GUTTER, RIGHT, T, at,
   headOf, ms, timeOf, H, lower, listMarked, listNotes, layOut, ownName,
   FORBIDDEN, follow, folds, Folds, viewWidth */
/* exported setView, refresh, show, playhead, movePlayhead, button,
   linkedTime, place */

const map = byId("map"), mapCtx = map.getContext("2d");
let mapDots = null, waiting = 0, linkLater = 0, listLater = 0;

/* ---- zooming and panning ---- */
/* Times are real, and lengths are folded (see cluster_view/time_scale.js). */
const WHOLE = Math.max(1, folds.between(D.from, D.to));
function setView(from, to) {
  const pad = WHOLE * 0.02 + 10;
  const width = Math.min(WHOLE + 2 * pad,
    Math.max(20, folds.between(from, to)));
  view.from = Math.max(D.from - pad,
    Math.min(from, folds.after(D.to, pad - width)));
  view.to = folds.after(view.from, width);
  refresh();
}
/* Moves the view so that this part of it, 0 to 1, is before the time t. */
function place(t, part, width = viewWidth()) {
  setView(folds.after(t, -part * width), folds.after(t, (1 - part) * width));
}
function refresh() {
  if (!waiting) waiting = requestAnimationFrame(paint);
  clearTimeout(linkLater);
  linkLater = setTimeout(writeLink, 150);
  clearTimeout(listLater);
  listLater = setTimeout(fillList, 60);
}
function paint() {
  waiting = 0;
  draw();
  drawMap();
  drawPlayhead();
  markCharts();
}
const partAt = t => folds.between(view.from, t) / viewWidth();
function zoom(factor, at = folds.after(view.from, viewWidth() / 2)) {
  place(at, partAt(at), viewWidth() * factor);
}
const pan = part => place(view.from, -part);
function show(t) {
  if (partAt(t) < .05 || partAt(t) > .95) place(t, .5);
  else refresh();
}
const fit = () => setView(-Infinity, Infinity);

/* ---- the time of the cluster view (see cluster_view/timeline.js) ---- */
const playhead = { t: null, follows: false, seek: () => {} };
function drawPlayhead() {
  const t = playhead.t, mark = byId("playhead");
  mark.hidden = t === null || t < view.from || t > view.to;
  mark.style.left = X(t) - 1 + "px";
}
function movePlayhead(t) {
  const leaves = t !== playhead.t && (t < view.from || t > view.to);
  playhead.t = t;
  if (leaves && playhead.follows) show(t);
  drawPlayhead();
}

/* ---- overview ---- */
function countDots() {
  const w = Math.max(1, Math.floor(W)), dots = new Uint32Array(w);
  for (const r of R) {
    dots[Math.min(w - 1,
      Math.floor(folds.between(D.from, r.t) / WHOLE * w))]++;
  }
  return dots;
}
function drawMap() {
  const h = 44, x = t => folds.between(D.from, t) / WHOLE * W;
  fitCanvas(map, mapCtx, W, h);
  if (!mapDots || mapDots.length !== Math.floor(W)) mapDots = countDots();
  const most = Math.log(1 + mapDots.reduce((a, b) => Math.max(a, b), 1));
  mapCtx.fillStyle = colours.fault;
  for (const f of D.faults) {
    mapCtx.fillRect(x(f.from), 0, Math.max(1,
      x(f.to === undefined ? D.to : f.to) - x(f.from)), h);
  }
  mapCtx.fillStyle = colours.heartbeat;
  mapDots.forEach((n, i) => {
    const tall = n ? 2 + (h - 12) * Math.log(1 + n) / most : 0;
    mapCtx.fillRect(i, h - tall, 1, tall);
  });
  for (const id of MEMBERS) {
    for (const p of STATES[id].parts) {
      if (p.role !== "leader") continue;
      mapCtx.fillStyle = colours.leader;
      mapCtx.fillRect(x(p.t0), 2, Math.max(1,
        x(p.t1) - x(p.t0)), 3);
    }
  }
  mapCtx.fillStyle = colours.bad;
  if (D.violation) mapCtx.fillRect(x(D.violation.time) - 1, 0, 3, h);
  for (const o of MARKED) mapCtx.fillRect(x(o.from) - 1, h - 14, 3, 14);
  const x0 = Math.max(0, x(view.from)), x1 = Math.min(W, x(view.to));
  mapCtx.strokeStyle = colours.pick;
  mapCtx.lineWidth = 1.5;
  mapCtx.strokeRect(x0 + .75, .75, Math.max(4, x1 - x0 - 1.5), h - 1.5);
}

/* ---- filters and tools ---- */
function button(label, title, act, pressed) {
  const made = document.createElement("button");
  made.type = "button";
  made.textContent = label;
  made.title = title;
  if (pressed !== undefined) made.setAttribute("aria-pressed", pressed);
  made.onclick = () => act(made);
  return made;
}
function toggle(set, value) {
  if (!set.delete(value)) set.add(value);
  for (const b of document.querySelectorAll("nav [data-of]")) {
    const of = hidden[b.dataset.of];
    const name = b.dataset.of === "member" ? Number(b.dataset.value)
      : b.dataset.value;
    b.setAttribute("aria-pressed", !of.has(name));
  }
  refresh();
}
function shape(name, attributes) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const key in attributes) made.setAttribute(key, attributes[key]);
  return made;
}
function sample(family) {
  const svg = shape("svg", { width: 26, height: 10 });
  svg.append(
    shape("line", { x1: 0, y1: 5, x2: 18, y2: 5,
      "stroke-width": THICK[family] + .4,
      "stroke-dasharray": LINES[family].join(" ") }),
    shape("path", { d: "M18 1 L26 5 L18 9 Z",
      fill: family === "ack" ? "none" : "var(--" + family + ")" }));
  svg.style.stroke = "var(--" + (family === "ack" ? "append" : family) + ")";
  return svg;
}
function group(label, buttons) {
  const made = document.createElement("div");
  made.className = "group";
  made.append(element("span", label), ...buttons);
  byId("tools").append(made);
}
function chip(of, value, label, more) {
  const made = button(label, "show or hide", () =>
    toggle(hidden[of], value), true);
  made.dataset.of = of;
  made.dataset.value = value;
  if (more) made.prepend(more);
  return made;
}
function lostOnly() {
  hidden.lostOnly = !hidden.lostOnly;
  byId("lost").setAttribute("aria-pressed", hidden.lostOnly);
  refresh();
}
function theme() {
  const root = document.documentElement;
  root.dataset.theme = root.dataset.theme === "dark" ? "light" : "dark";
}
new MutationObserver(() => { readColours(); refresh(); })
  .observe(document.documentElement, { attributes: true });
function makeTools() {
  const present = new Set(A.map(a => a.family));
  group("", [button("\u2212", "zoom out (-)", () => zoom(1.6)),
    button("+", "zoom in (+)", () => zoom(.6)),
    button("whole run", "show the whole run (0)", fit),
    button("\u25d0", "light or dark (d)", theme)]);
  group("messages", Object.keys(FAMILIES).filter(f => present.has(f))
    .map(f => chip("family", f, FAMILIES[f], sample(f))));
  const lost = button("\u2715 lost only", "only messages that were lost (l)",
    lostOnly, false);
  lost.id = "lost";
  lost.style.textDecoration = "none";
  group("", [lost]);
  group("members", MEMBERS.map(id =>
    chip("member", id, ownName(id) || String(id))));
}
/* Shows all operations of the counterexample. */
function markedView() {
  if (D.focus) { setView(...D.focus); return; }
  const from = Math.min(...MARKED.map(o => o.from));
  const to = Math.max(...MARKED.map(o => o.to === undefined ? o.from : o.to));
  const pad = Math.max(folds.between(from, to) * .2, 20 * DELAY);
  setView(from - pad, to + pad);
}
const violationView = () => {
  if (MARKED.length) markedView();
  else if (D.violation) place(D.violation.time, .8);
};

/* ---- keyboard and mouse ---- */
const KEYS = { ArrowLeft: () => pan(-.15), ArrowRight: () => pan(.15),
  "+": () => zoom(.6), "=": () => zoom(.6), "-": () => zoom(1.6),
  ArrowUp: () => zoom(.6), ArrowDown: () => zoom(1.6), 0: fit, n: () =>
  step(1), p: () => step(-1), l: lostOnly, d: theme, v: violationView,
  Escape: () => pick(null),
  Home: () => place(D.from, 0), End: () => place(D.to, 1) };
document.addEventListener("keydown", e => {
  const inList = byId("list").contains(e.target)
    && /Arrow|Home|End/.test(e.key);
  if (e.ctrlKey || e.metaKey || e.altKey || inList) return;
  if (/^[1-9]$/.test(e.key) && Number(e.key) <= D.nodes) {
    toggle(hidden.member, Number(e.key));
  } else if (KEYS[e.key]) KEYS[e.key]();
  else return;
  e.preventDefault();
});
function placeIn(e, element) {
  const box = element.getBoundingClientRect();
  return [e.clientX - box.left, e.clientY - box.top];
}
let dragging = null;
canvas.addEventListener("pointerdown", e => {
  dragging = { x: e.clientX, from: view.from, moved: false };
  canvas.setPointerCapture(e.pointerId);
});
canvas.addEventListener("pointermove", e => {
  if (dragging) {
    const part = (e.clientX - dragging.x) / (W - GUTTER - RIGHT);
    dragging.moved = dragging.moved || Math.abs(e.clientX - dragging.x) > 3;
    if (dragging.moved) place(dragging.from, part);
    return;
  }
  hover(...placeIn(e, canvas));
});
canvas.addEventListener("pointerup", e => {
  if (dragging && !dragging.moved) {
    const [x, y] = placeIn(e, canvas);
    playhead.seek(T(x));
    pick(at(x, y));
  }
  dragging = null;
});
/* The browser takes over a swipe that scrolls the page. */
canvas.addEventListener("pointercancel", () => { dragging = null; });
canvas.addEventListener("pointerleave", () => { byId("tip").hidden = true; });
canvas.addEventListener("wheel", e => {
  const [x] = placeIn(e, canvas);
  if (e.shiftKey || Math.abs(e.deltaX) > Math.abs(e.deltaY)) {
    pan((e.deltaX || e.deltaY) / 800);
  } else zoom(Math.pow(1.0016, e.deltaY), T(x));
  e.preventDefault();
}, { passive: false });
function hover(x, y) {
  const item = at(x, y), tip = byId("tip");
  tip.hidden = !item;
  if (!item) return;
  tip.textContent = "";
  const bold = document.createElement("b");
  bold.textContent = headOf(item);
  tip.append(bold, element("div", ms(timeOf(item)) + " ms"
    + (item.term ? ", term " + item.term : "")));
  tip.style.left = Math.max(4, Math.min(x + 14, W - 390)) + "px";
  tip.style.top = Math.min(y + 16, H - 60) + "px";
}
function mapMove(e) {
  if (e.buttons !== 1 && e.type !== "pointerdown") return;
  const [x] = placeIn(e, map);
  place(folds.after(D.from, x / W * WHOLE), .5);
}
map.addEventListener("pointerdown", mapMove);
map.addEventListener("pointermove", mapMove);

/* ---- storing the view in the URL ---- */
function timeFrom(text) {
  const found = /^([0-9.]+)(us|ms|s)?$/.exec(text || "");
  if (!found) return null;
  return Number(found[1]) * { us: 1, ms: 1e3, s: 1e6 }[found[2] || "s"];
}
const linkedTime = timeFrom(
  new URLSearchParams(location.hash.slice(1)).get("t"));
function readLink(hash = location.hash) {
  const given = new URLSearchParams(hash.slice(1));
  const t = timeFrom(given.get("t")), w = timeFrom(given.get("w"));
  if (t === null) return false;
  const width = w || Math.min(view.to - view.from, 100 * DELAY);
  setView(t - width / 2, t + width / 2);
  return true;
}
function writeLink() {
  const middle = (view.from + view.to) / 2e6;
  const link = "#t=" + Number(middle.toFixed(6)) + "s&w="
    + Math.round(view.to - view.from) + "us";
  try { history.replaceState(null, "", link); } catch (e) { /* no address */ }
}
window.addEventListener("hashchange", () => readLink());
for (const link of document.querySelectorAll("#tour a")) {
  link.onclick = () => {
    follow(link.dataset.operation);
    byId("output").scrollIntoView({ block: "nearest" });
    byId("lanes").scrollIntoView({ block: "nearest" });
  };
}

/* ---- initialization ---- */
/* Shows a readable part of the run around the counterexample, the violation,
** the notes or the first election. */
function firstView() {
  const role = R.find(r => r.kind === "raft.role");
  const bad = D.violation;
  if (D.lost_at) {
    const pad = Math.max(8 * DELAY, 2000);
    setView(D.lost_at - pad, D.lost_at + pad);
    return;
  }
  if (MARKED.length) { markedView(); return; }
  if (A.length === 0) { fit(); return; }
  if (D.notes.length > 1) {
    const from = D.notes[0].time;
    const to = bad ? bad.time : D.notes[D.notes.length - 1].time;
    const length = folds.between(from, to);
    setView(from - length * .06, to + length * .12);
    return;
  }
  const t = bad ? bad.time : role ? role.t : D.from;
  const i = lower(A.length, k => A[k].t0, t);
  const from = A[Math.max(0, i - (bad ? 90 : 6))].t0;
  const to = A[Math.min(A.length - 1, i + (bad ? 15 : 80))].t1;
  const pad = folds.between(from, to) * .04;
  setView(Math.min(from, t) - pad, Math.max(to, t) + pad);
}
function begin() {
  const lost = D.messages.filter(m => m[8] !== null).length;
  byId("sum").textContent = D.nodes
    + (D.names.length ? " processes, " : " members, ")
    + ms(D.to - D.from - folds.us) + " ms"
    + (folds.us ? ` and ${Folds.text(folds.us)} skipped, ` : ", ")
    + R.length + " events, " + D.messages.length + " messages ("
    + lost + " not delivered), " + D.operations.length + " operations, "
    + D.faults.length + " faults";
  for (const [keys, effect] of [["\u2190 \u2192", "move"],
    ["+ \u2212", "zoom"], ["0", "whole run"],
    ["n p", "next, previous event"], ["l", "lost messages only"],
    ["1 2 \u2026", "hide or show a member"],
    ["v", "go to the " + (MARKED.length ? "counterexample" : "violation")],
    ["d", "light or dark"], ["Esc", "clear the selection"]]) {
    const row = document.createElement("div");
    for (const key of keys.split(" ")) row.append(element("kbd", key), " ");
    row.append(effect);
    byId("keys").append(row);
  }
  if (byId("bad")) byId("bad").onclick = violationView;
  readColours();
  makeTools();
  listMarked();
  listNotes();
  layOut();
  pick(FORBIDDEN || null);
  const guilty = MARKED.length && String(MARKED[MARKED.length - 1].value);
  const cell = [...document.querySelectorAll("#tour a")]
    .find(link => link.dataset.operation === guilty);
  if (cell) follow(guilty);
  if (!readLink() && !(cell && readLink(cell.hash))) firstView();
  paint();
  fillList();
  document.body.dataset.ready = "yes";
}
window.addEventListener("resize", () => { layOut(); paint(); });
begin();
