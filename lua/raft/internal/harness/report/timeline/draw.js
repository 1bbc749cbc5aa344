// SPDX-License-Identifier: MIT
//
// draw.js - the second script of the HTML page: draws the time axis, faults,
// the timelines of members and the operations of clients on the canvas. Only
// what is visible is drawn.

/* global laneOf, clientOf, targetsOf,
   D, byId, NOTEROWS, FAULTROWS, MEMBERS, CLIENTS, lower, STATES, hidden,
   recordsIn, requestOf, answerOf, MARKED, arrowsIn, drawDensity, drawArrow,
   labelArrows, drawNotes, NEXT_FAULT, CROWDED, folds, Folds */
/* exported GUTTER, AXIS, RIGHT, view, canvas, ctx, colours, haloed, W, H,
   picked, drawn, ticks, X, T, readColours, lanes, layOut, fitCanvas, FONT,
   text, fitted, line, draw, viewWidth */

const DENSE = 4000, GUTTER = 112, AXIS = 26, RIGHT = 14;
const view = { from: D.from, to: Math.max(D.to, D.from + 1) };
const canvas = byId("view"), ctx = canvas.getContext("2d");
const colours = {};
let haloed = false, W = 0, H = 0, picked = null;
let drawn = [], ticks = [];
const viewWidth = () => folds.between(view.from, view.to);
const X = t => GUTTER + folds.between(view.from, t) / viewWidth()
  * (W - GUTTER - RIGHT);
const T = x => folds.after(view.from,
  (x - GUTTER) / (W - GUTTER - RIGHT) * viewWidth());

function readColours() {
  const style = getComputedStyle(document.documentElement);
  for (const name of ["ink", "soft", "faint", "grid", "panel", "bad",
    "fault", "faultline", "follower", "pre_candidate", "candidate",
    "leader", "down", "vote", "pre_vote", "append", "heartbeat", "other",
    "ok", "unknown", "pick", "commit"]) {
    colours[name] = style.getPropertyValue("--" + name).trim();
  }
  colours.ack = colours.append;
  colours.running = colours.follower;
}

/* ---- layout ---- */
const lanes = {};
function layOut() {
  const gap = D.nodes <= 3 ? 104 : D.nodes <= 5 ? 84 : CROWDED ? 26 : 62;
  let y = AXIS + 6 + (NOTEROWS + FAULTROWS) * 20 + (D.violation ? 20 : 0)
    + 40;
  for (const id of MEMBERS) { lanes[id] = y; y += gap; }
  y += -gap + 46;
  for (const c of CLIENTS) { c.y = y; y += c.rows * 20 + 8; }
  H = y + (folds.us ? 20 : 6);
  W = canvas.parentElement.clientWidth;
  fitCanvas(canvas, ctx, W, H);
}
function fitCanvas(element, context, width, height) {
  const scale = window.devicePixelRatio || 1;
  element.width = Math.round(width * scale);
  element.height = Math.round(height * scale);
  element.style.height = height + "px";
  context.setTransform(scale, 0, 0, scale, 0, 0);
}

/* ---- drawing helpers ---- */
const FONT = '"DejaVu Sans", sans-serif';
function text(what, x, y, colour, size, align, bold) {
  ctx.font = (bold ? "600 " : "") + (size || 11.5) + "px system-ui, " + FONT;
  ctx.fillStyle = colour;
  ctx.textAlign = align || "left";
  if (haloed) {
    ctx.lineWidth = 3.5;
    ctx.lineJoin = "round";
    ctx.strokeStyle = colours.panel;
    ctx.strokeText(what, x, y);
  }
  ctx.fillText(what, x, y);
}
function fitted(what, room) {
  if (room < 14) return "";
  if (ctx.measureText(what).width <= room) return what;
  let n = Math.floor(what.length * room / ctx.measureText(what).width);
  while (n > 1 && ctx.measureText(what.slice(0, n) + "\u2026").width > room) {
    n--;
  }
  return n > 1 ? what.slice(0, n) + "\u2026" : "";
}
function line(x0, y0, x1, y1, colour, width, dash) {
  ctx.strokeStyle = colour;
  ctx.lineWidth = width;
  ctx.setLineDash(dash || []);
  ctx.beginPath();
  ctx.moveTo(x0, y0);
  ctx.lineTo(x1, y1);
  ctx.stroke();
  ctx.setLineDash([]);
}
function hatch(x, y, w, h, colour) {
  ctx.save();
  ctx.beginPath();
  ctx.rect(x, y, w, h);
  ctx.clip();
  ctx.strokeStyle = colour;
  ctx.lineWidth = 1;
  ctx.beginPath();
  for (let at = x - h - (x % 7); at < x + w; at += 7) {
    ctx.moveTo(at, y + h);
    ctx.lineTo(at + h, y);
  }
  ctx.stroke();
  ctx.restore();
}
function span(item) {
  const from = X(item.from === undefined ? item.t0 : item.from);
  const end = item.t1 !== undefined ? item.t1
    : item.to === undefined ? D.to : item.to;
  return [Math.max(GUTTER, from), Math.min(W - RIGHT, X(end))];
}

/* ---- the time axis ---- */
function stepFor(span) {
  const rough = span / Math.max(2, (W - GUTTER) / 110);
  const power = Math.pow(10, Math.floor(Math.log10(rough)));
  for (const k of [1, 2, 5, 10]) if (k * power >= rough) return k * power;
  return 10 * power;
}
function timeText(t, step) {
  if (viewWidth() >= 4e6) {
    return (t / 1e6).toFixed(step >= 1e6 ? 0 : 1) + " s";
  }
  return (t / 1000).toFixed(step >= 1000 ? 0 : step >= 100 ? 1 : 3) + " ms";
}
function drawGaps() {
  let free = 0;
  for (const [from, to] of folds.gaps) {
    const [x0, x1] = span({ from, to }), label = Folds.text(to - from);
    if (x1 <= x0) continue;
    hatch(x0, AXIS, x1 - x0, H, colours.faint);
    if (x0 < free || x0 > W - 100) continue;
    text(label + " skipped", x0 + 2, H - 6, colours.soft, 11);
    free = x0 + 100;
  }
}
function drawAxis() {
  const step = Math.max(1, stepFor(viewWidth()));
  let free = 0;
  for (let t = Math.ceil(view.from / step) * step; t <= view.to; t += step) {
    const gap = folds.gaps.find(([from, to]) => from < t && t < to);
    if (gap) t = Math.floor((gap[1] - 1) / step) * step;
    if (gap || X(t) < free) continue;
    line(X(t), AXIS, X(t), H, colours.grid, 1);
    text(timeText(t, step), X(t), 17, colours.soft, 11, "center");
    free = X(t) + 70;
  }
  drawGaps();
  line(GUTTER, AXIS, W, AXIS, colours.faint, 1);
}

/* ---- faults and violation ---- */
// The label of a short fault stands behind it, up to the next one in its row.
function labelFault(f, x0, x1, y) {
  const label = f.name + " " + targetsOf(f), next = NEXT_FAULT.get(f);
  const inside = x1 - x0 - 8;
  const behind = Math.min(W - RIGHT, next ? X(next.from) : W) - x1 - 16;
  ctx.font = "11px system-ui, " + FONT;
  if (inside >= Math.min(behind, ctx.measureText(label).width)) {
    text(fitted(label, inside), x0 + 5, y, colours.faultline, 11);
  } else {
    text(fitted(label, behind), x1 + 9, y, colours.faultline, 11);
  }
}
function drawFaults() {
  const [above, height] = CROWDED ? [13, 26] : [30, 52];
  for (const f of D.faults) {
    const end = f.to === undefined ? D.to : f.to;
    if (end < view.from || f.from > view.to) continue;
    const [x0, x1] = span(f), y = AXIS + 6 + (NOTEROWS + f.row) * 20;
    if (end > f.from) {
      ctx.fillStyle = colours.fault;
      for (const id of f.targets) {
        if (lanes[id]) ctx.fillRect(x0, lanes[id] - above, x1 - x0, height);
      }
      ctx.fillRect(x0, y, x1 - x0, 16);
      hatch(x0, y, x1 - x0, 16, colours.fault);
      line(x0, y, x0, y + 16, colours.faultline, 2);
      line(x1, y, x1, y + 16, colours.faultline, 2);
    } else {
      ctx.fillStyle = colours.faultline;
      ctx.beginPath();
      ctx.moveTo(x0, y + 2);
      ctx.lineTo(x0 + 6, y + 8);
      ctx.lineTo(x0, y + 14);
      ctx.lineTo(x0 - 6, y + 8);
      ctx.fill();
      for (const id of f.targets) {
        if (lanes[id]) line(x0, lanes[id] - 12, x0, lanes[id] + 12,
          colours.faultline, 1.5, [3, 2]);
      }
    }
    if (!f.overlaps) labelFault(f, x0, x1, y + 12);
  }
}
function drawViolation() {
  const v = D.violation;
  if (!v || v.time < view.from || v.time > view.to) return;
  const x = X(v.time), y = AXIS + 6 + (NOTEROWS + FAULTROWS) * 20;
  line(x, AXIS, x, H, colours.bad, 2);
  ctx.font = "600 11.5px system-ui, " + FONT;
  const width = ctx.measureText(v.name).width + 14;
  const left = x + width > W - RIGHT;
  ctx.fillStyle = colours.bad;
  ctx.fillRect(left ? x - width : x, y, width, 18);
  text(v.name, left ? x - width + 7 : x + 7, y + 13, colours.panel, 11.5,
    "left", true);
}

/* ---- lanes ---- */
const WEIGHT = { down: 1, running: 3, follower: 3, pre_candidate: 5,
  candidate: 7, leader: 10 };
const DASHES = { down: [2, 5], pre_candidate: [7, 4], candidate: [3, 3] };
const firstPart = states => lower(states.parts.length,
  i => states.parts[i].t1, view.from);
function drawLane(id) {
  const states = STATES[id], y = lanes[id];
  ctx.globalAlpha = hidden.member.has(id) ? 0.25 : 1;
  for (let i = firstPart(states); i < states.parts.length; i++) {
    const p = states.parts[i];
    if (p.t0 > view.to) break;
    const [x0, x1] = span(p);
    line(x0, y, Math.max(x1, x0 + 1), y, colours[p.role], WEIGHT[p.role],
      DASHES[p.role]);
  }
  ctx.globalAlpha = 1;
}
function nameOf(p) {
  if (p.role === "down") return "down";
  return p.role.replace("_", "-") + (p.term ? " t" + p.term : "");
}
/* Draws roles and terms above a member's lane, and the commit index below. */
function labelLane(id) {
  const states = STATES[id], y = lanes[id], first = firstPart(states);
  haloed = true;
  for (let i = first; i < states.parts.length; i++) {
    const p = states.parts[i];
    if (p.t0 > view.to) break;
    const [x0, x1] = span(p), label = nameOf(p), at = x0 + 3;
    ctx.font = "600 11px system-ui, " + FONT;
    if (!CROWDED && x1 - at > ctx.measureText(label).width) {
      text(label, at, y - 10, colours[p.role === "down" ? "soft" : p.role],
        11, "left", p.role === "leader");
    }
  }
  drawCommits(id, y);
  drawCuts(id, y);
  drawLogLines(id, y);
  haloed = false;
  ctx.font = "600 13px system-ui, " + FONT;
  text(fitted(laneOf(id), GUTTER - 16), 14, y - 2, colours.ink, 13, "left",
    true);
  /* The moment before a member starts says nothing about it. */
  const shown = states.parts.find((p, i) => i >= first && p.t0 <= view.to
    && (p.role !== "down" || i > 0 && X(p.t1) > GUTTER + 40))
    || states.parts[first];
  if (shown && !CROWDED) {
    text(nameOf(shown), 14, y + 13, colours.soft, 11);
  }
}
/* Writes what a program has logged below its lane, as far as there is room. */
function drawLogLines(id, y) {
  const own = ticks.filter(({ r }) => r.member === id
    && r.kind === "program.log");
  ctx.font = "11px system-ui, " + FONT;
  own.forEach(({ r, x }, i) => {
    const room = (own[i + 1] ? own[i + 1].x : W - RIGHT) - x - 6;
    if (room < 60) return;
    text(fitted(r.fields.text, room), x, y + (STATES[id].commits.length ? 34
      : 16), r === picked ? colours.pick : colours.ink, 11);
  });
}
function drawCuts(id, y) {
  for (const [t, index] of STATES[id].cuts) {
    if (t >= view.from && t <= view.to) {
      text("\u2702 " + index, X(t), y + 34, colours.bad, 11, "center", true);
    }
  }
}
function drawCommits(id, y) {
  const list = STATES[id].commits;
  let after = -1e9;
  for (let i = lower(list.length, i => list[i][0], view.from);
       i < list.length && list[i][0] <= view.to; i++) {
    const x = X(list[i][0]), label = "c" + list[i][1];
    if (x < after) continue;
    line(x, y + 5, x, y + 11, colours.commit, 1.5);
    text(label, x, y + 22, colours.commit, 10.5, "center");
    after = x + 12 + label.length * 7;
  }
}

function drawTicks() {
  const list = recordsIn(view);
  if (list.length > DENSE) return;
  for (const r of list) {
    if (!lanes[r.member] || r.arrow || r.kind === "raft.commit") continue;
    const x = X(r.t), y = lanes[r.member];
    const loud = r.level === "warn" || r.level === "error";
    line(x, y - 5, x, y + 5, r === picked ? colours.pick : loud
      ? colours.bad : colours.soft, r === picked ? 3 : loud ? 2 : 1);
    ticks.push({ r, x, y });
  }
}

/* ---- clients ---- */
function drawOperation(c, o) {
  const end = o.to === undefined ? D.to : o.to;
  if (end < view.from || o.from > view.to) return;
  const [x0, x1] = span(o), y = c.y + o.row * 20;
  const colour = o.refusal && !o.wrong ? colours.soft
    : o.wrong || o.outcome === "fail" ? colours.bad
    : o.outcome === "ok" ? colours.ok : colours.unknown;
  const width = Math.max(o.marked ? 4 : 2, x1 - x0);
  ctx.globalAlpha = o.marked ? 0.4 : 0.14;
  ctx.fillStyle = colour;
  ctx.fillRect(x0, y, width, 16);
  ctx.globalAlpha = 1;
  if (o.outcome === "fail") hatch(x0, y, width, 16, colour);
  ctx.strokeStyle = o === picked ? colours.pick
    : o.marked ? colours.bad : colour;
  ctx.lineWidth = o === picked || o.marked ? 2.5 : 1;
  ctx.setLineDash(o.outcome === "unknown" ? [4, 3] : []);
  ctx.strokeRect(x0 + .5, y + .5, width - 1, 15);
  ctx.setLineDash([]);
  if (o.marked) {
    ctx.fillStyle = colours.bad;
    ctx.beginPath();
    ctx.moveTo(x0 - 5, y - 7);
    ctx.lineTo(x0 + 5, y - 7);
    ctx.lineTo(x0, y);
    ctx.fill();
  }
  ctx.font = "11px system-ui, " + FONT;
  if (o.marked || !o.overlaps) {
    text(fitted(requestOf(o) + " \u2192 " + answerOf(o), width - 8), x0 + 4,
      y + 12, colours.ink, 11);
  }
  ticks.push({ o, x: x0, y, width });
}
function drawClients() {
  for (const c of CLIENTS) {
    text(clientOf(c.id), 14, c.y + 12, colours.ink, 12, "left", true);
    for (let i = lower(c.list.length, i => c.latest[i], view.from);
         i < c.list.length && c.list[i].from <= view.to; i++) {
      if (!c.list[i].marked) drawOperation(c, c.list[i]);
    }
  }
  for (const o of MARKED) {
    drawOperation(CLIENTS.find(c => c.id === o.client), o);
  }
}

function draw() {
  const list = arrowsIn(view), dense = list.length > DENSE;
  drawn = [];
  ticks = [];
  ctx.clearRect(0, 0, W, H);
  drawAxis();
  ctx.save();
  ctx.beginPath();
  ctx.rect(0, 0, W - RIGHT, H);
  ctx.clip();
  drawFaults();
  for (const id of MEMBERS) drawLane(id);
  drawTicks();
  ctx.save();
  ctx.beginPath();
  ctx.rect(GUTTER, AXIS, W - GUTTER, H);
  ctx.clip();
  if (dense) drawDensity(list);
  else for (const a of list) drawArrow(a);
  if (list.length < 400) labelArrows();
  ctx.restore();
  for (const id of MEMBERS) labelLane(id);
  drawClients();
  drawNotes();
  drawViolation();
  ctx.restore();
  const data = document.body.dataset;
  data.messages = list.length;
  data.arrows = drawn.length;
  data.from = Math.round(view.from);
  data.to = Math.round(view.to);
}
