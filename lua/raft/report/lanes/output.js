// SPDX-License-Identifier: MIT
//
// output.js - fills the section of report/output.lua with the log lines of the
// visible time.

/* global R, byId, view, hidden, ROWS, element, ms, picked, pick, laneOf */
/* exported listOutput */

const OUTPUT = R.filter(r => r.kind === "service.log");
function listOutput() {
  if (!OUTPUT.length) return;
  const wanted = byId("outputfilter").value.toLowerCase();
  const lines = OUTPUT.filter(r => r.t >= view.from && r.t <= view.to
    && !hidden.member.has(r.member)
    && r.fields.text.toLowerCase().includes(wanted));
  byId("output").hidden = false;
  byId("outputrows").replaceChildren(...lines.slice(0, ROWS).map(r => {
    const tr = document.createElement("tr");
    tr.append(element("td", ms(r.t) + " ms"),
      element("td", r.member ? laneOf(r.member) : ""),
      element("td", r.fields.text));
    tr.tabIndex = 0;
    if (r === picked) tr.className = "picked";
    tr.onclick = () => pick(r);
    tr.onkeydown = e => { if (e.key === "Enter") pick(r); };
    return tr;
  }));
  byId("outputcount").textContent = (lines.length > ROWS ? "the first " + ROWS
    + " of " : "") + lines.length + " in view, " + OUTPUT.length + " in all";
}
byId("outputfilter").addEventListener("input", listOutput);
/* What is typed here is no command for the page. */
byId("outputfilter").addEventListener("keydown", e => e.stopPropagation());
