// SPDX-License-Identifier: MIT
//
// output.js - fills the section of report/output.lua with the log lines of the
// visible time, and with all lines that name the followed operation.

/* global D, R, byId, view, hidden, ROWS, element, ms, picked, pick, laneOf,
   isLogLine */
/* exported listOutput, FORBIDDEN, follow */

const OUTPUT = R.filter(isLogLine);
/* The line that has failed the run. In records, a tab has become a space. */
const FORBIDDEN = D.violation && D.violation.printed && OUTPUT.find(r =>
  r.fields.text.startsWith(D.violation.printed.replaceAll("\t", " ")));
let followed = new Set();
/* Marks the lines that contain the id of an operation, as a word. */
function follow(id) {
  followed = new Set(id
    ? OUTPUT.filter(r => r.fields.text.split(/[^a-z\d]/i).includes(id)) : []);
}
function listOutput() {
  if (!OUTPUT.length) return;
  const wanted = byId("outputfilter").value.toLowerCase();
  const lines = OUTPUT.filter(r =>
    (followed.has(r) || r.t >= view.from && r.t <= view.to)
    && !hidden.member.has(r.member)
    && r.fields.text.toLowerCase().includes(wanted));
  byId("output").hidden = false;
  const at = lines.findIndex(r =>
    r === FORBIDDEN ? r === picked : !picked && followed.has(r));
  const first = Math.max(0, Math.min(at - ROWS / 2, lines.length - ROWS));
  const table = byId("outputrows");
  table.replaceChildren(...lines.slice(first, first + ROWS).map(r => {
    const tr = document.createElement("tr");
    tr.append(element("td", ms(r.t) + " ms"),
      element("td", r.member ? laneOf(r.member) : ""),
      element("td", r.fields.text));
    tr.tabIndex = 0;
    if (r === picked) tr.className = "picked";
    tr.classList.toggle("followed", followed.has(r));
    tr.onclick = () => pick(r);
    tr.onkeydown = e => { if (e.key === "Enter") pick(r); };
    return tr;
  }));
  if (at >= 0) {
    table.parentNode.scrollTop = table.children[at - first].offsetTop;
  }
  const part = (first ? "" : "the first ") + ROWS + " of ";
  byId("outputcount").textContent = (lines.length > ROWS ? part : "")
    + lines.length + " in view, " + OUTPUT.length + " in all";
}
byId("outputfilter").addEventListener("input", listOutput);
/* What is typed here is no command for the page. */
byId("outputfilter").addEventListener("keydown", e => e.stopPropagation());
