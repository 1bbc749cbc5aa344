// SPDX-License-Identifier: MIT
//
// list.js - a script of the HTML page that shows the selected item and the
// table of visible events. The table gives as text everything that the page's
// canvas draws, so that screen readers can present it too.

/* global ticks, drawn, describeArrow, requestOf, answerOf, describe, ms,
   outcomeOf, word, byId, picked:writable, refresh, playhead, show, view, lower,
   R, shows, passes, recordsIn, D, listOutput, canvas, ownName, laneOf,
   clientOf, targetsOf */
/* exported ROWS, at, timeOf, headOf, pick, element, step, fillList */

const ROWS = 200;

/* ---- selecting an item ---- */
function distance(px, py, p) {
  const dx = p.x1 - p.x0, dy = p.y1 - p.y0;
  const along = Math.max(0, Math.min(1,
    ((px - p.x0) * dx + (py - p.y0) * dy) / (dx * dx + dy * dy || 1)));
  return Math.hypot(px - p.x0 - along * dx, py - p.y0 - along * dy);
}
function at(px, py) {
  for (const t of ticks) {
    if (t.o ? px >= t.x && px <= t.x + t.width && py >= t.y
      && py <= t.y + 16 : Math.abs(px - t.x) < 4 && Math.abs(py - t.y) < 8) {
      return t.o || t.r;
    }
  }
  let best = null, near = 7;
  for (const d of drawn) {
    const here = distance(px, py, d.p);
    if (here < near) { near = here; best = d.a; }
  }
  return best;
}
const timeOf = item => item.t !== undefined ? item.t
  : item.t0 !== undefined ? item.t0 : item.from;
function headOf(item) {
  if (item.t0 !== undefined) return describeArrow(item);
  if (item.client !== undefined) return clientOf(item.client) + ": "
    + requestOf(item) + " \u2192 " + answerOf(item);
  return laneOf(item.member) + ": " + describe(item);
}
function pairsOf(item) {
  const list = [["time", ms(timeOf(item)) + " ms"]];
  if (item.t0 !== undefined) {
    list.push(["message", item.kind], ["from", item.from], ["to", item.to],
      ["term", item.term], ["content", item.text],
      ["outcome", outcomeOf(item)]);
    if (item.got >= 0) list.push(["received", ms(item.t1) + " ms"]);
  } else if (item.client !== undefined) {
    list.push(["client", item.client], ["request", requestOf(item)],
      ["answer", answerOf(item)],
      ["outcome", item.refusal ? "refused" : item.outcome],
      ["answered by", item.member && laneOf(item.member)]);
    if (item.to !== undefined) {
      list.push(["after", ms(item.to - item.from) + " ms"]);
    }
  } else {
    list.push(["member", ownName(item.member) || item.member],
      ["term", item.term],
      ["kind", item.kind], ["level", item.level]);
    for (const k of Object.keys(item.fields)) {
      list.push([k, word(item.fields[k])]);
    }
    if (item.arrow) list.push(["message", describeArrow(item.arrow)]);
  }
  return list;
}
function pick(item) {
  const box = byId("pick");
  picked = item;
  box.textContent = "";
  document.body.dataset.picked = item ? headOf(item) : "";
  if (!item) {
    box.textContent = "Click an arrow, a tick, an operation or a table row.";
    refresh();
    return;
  }
  const bold = document.createElement("b");
  bold.textContent = headOf(item);
  const dl = document.createElement("dl");
  for (const [name, value] of pairsOf(item)) {
    if (value === "" || value === undefined) continue;
    dl.append(element("dt", name), element("dd", value));
  }
  box.append(bold, dl);
  playhead.seek(timeOf(item));
  show(timeOf(item));
}
function element(name, what) {
  const made = document.createElement(name);
  made.textContent = what;
  return made;
}
function step(by) {
  const t = picked ? timeOf(picked) : view.from;
  const place = picked && picked.at !== undefined ? picked.at
    : picked && picked.record >= 0 ? picked.record
    : lower(R.length, i => R[i].t, t) - (by > 0 ? 1 : 0);
  for (let i = place + by; i >= 0 && i < R.length; i += by) {
    if (shows(R[i])) {
      const arrow = R[i].arrow;
      pick(arrow && arrow.record === i && passes(arrow) ? arrow : R[i]);
      return;
    }
  }
}

/* ---- the table ---- */
function itemsInView() {
  const items = recordsIn(view).map(r => [r.t,
    ownName(r.member) || r.member || "", r.term || "", describe(r),
    r.arrow && r.arrow.record === r.at ? r.arrow : r]);
  for (const o of D.operations) {
    if (o.from >= view.from && o.from <= view.to) {
      items.push([o.from, clientOf(o.client), "",
        requestOf(o) + " \u2192 " + answerOf(o)
          + (o.marked ? " (part of the counterexample)" : ""), o]);
    }
  }
  for (const f of D.faults) {
    if (f.from >= view.from && f.from <= view.to) {
      items.push([f.from, "fault", "", f.name + " " + targetsOf(f), null]);
    }
  }
  D.notes.forEach((n, i) => {
    if (n.time >= view.from && n.time <= view.to) {
      items.push([n.time, "note " + (i + 1), "", n.text, null]);
    }
  });
  const v = D.violation;
  if (v && v.time >= view.from && v.time <= view.to) {
    items.push([v.time, "violation", "", v.name + ": " + v.text, null]);
  }
  return items.sort((a, b) => a[0] - b[0]);
}
function fillList() {
  listOutput();
  const items = itemsInView(), rows = byId("rows");
  rows.textContent = "";
  for (const item of items.slice(0, ROWS)) {
    const tr = document.createElement("tr");
    tr.append(element("td", ms(item[0])), element("td", item[1]),
      element("td", item[2]), element("td", item[3]));
    tr.tabIndex = 0;
    if (item[4] && item[4] === picked) tr.className = "picked";
    tr.onclick = () => item[4] && pick(item[4]);
    tr.onkeydown = e => { if (e.key === "Enter") tr.onclick(); };
    rows.append(tr);
  }
  byId("count").textContent = items.length > ROWS
    ? "the first " + ROWS + " of " + items.length + ", zoom in to see fewer"
    : String(items.length);
  const data = document.body.dataset;
  data.records = items.length;
  canvas.setAttribute("aria-label", "message diagram, "
    + ms(view.from) + " to " + ms(view.to) + " ms: " + data.messages
    + " messages, " + items.length + " events");
}
