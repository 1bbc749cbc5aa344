// SPDX-License-Identifier: MIT
//
// notes.js - a script of the HTML page that shows the texts passed to
// cluster:note, as a numbered list above the diagram and as markers on the time
// axis.

/* global D, AXIS, view, X, W, RIGHT, line, H, colours, ctx, text, FONT,
   fitted, byId, MARKED, button, headOf, pick, place */
/* global haloed:writable */ // eslint-disable-line no-unused-vars
/* exported NOTEROWS, drawNotes, listMarked, listNotes */

const NOTEROWS = D.notes.length ? 1 : 0;

function drawNotes() {
  const y = AXIS + 6;
  D.notes.forEach((n, i) => {
    if (n.time < view.from || n.time > view.to) return;
    const x = X(n.time), next = D.notes[i + 1];
    const end = next ? Math.min(X(next.time) - 10, W - RIGHT) : W - RIGHT;
    line(x, y, x, H, colours.faint, 1.5, [2, 4]);
    ctx.fillStyle = colours.ink;
    ctx.beginPath();
    ctx.arc(x, y + 8, 8.5, 0, 2 * Math.PI);
    ctx.fill();
    text(String(i + 1), x, y + 12, colours.panel, 11, "center", true);
    ctx.font = "11.5px system-ui, " + FONT;
    haloed = true;
    text(fitted(n.text, end - x - 16), x + 13, y + 12, colours.ink);
    haloed = false;
  });
}
/* Lists the operations of the counterexample above the diagram. */
function listMarked() {
  const list = byId("marked");
  for (const o of MARKED) {
    const item = document.createElement("li");
    item.append(button(headOf(o), "show this operation", () => pick(o)));
    list.append(item);
  }
  list.hidden = !MARKED.length;
}
/* The cluster view, if there is one, shows the notes as steps. */
function listNotes() {
  if (byId("cluster-view")) return;
  const list = byId("story");
  for (const n of D.notes) {
    const item = document.createElement("li");
    item.append(button(n.text, "show this moment", () => place(n.time, .2)));
    list.append(item);
  }
  list.hidden = !D.notes.length;
}
