-- SPDX-License-Identifier: MIT
--
-- output.lua - the section of the HTML page that lists what the members of
-- another service have logged in the visible time.

local report_output = {}

report_output.style = [==[
#output { margin: 12px 20px 0; flex: none; }
#output h2 { display: flex; gap: 8px; align-items: baseline; flex-wrap: wrap; }
#output label { margin-left: auto; font-weight: 400; color: var(--soft); }
#output div { max-height: 260px; overflow: auto; }
#output tr { cursor: pointer; }
#output td { white-space: nowrap; }
#output td:last-child { white-space: pre-wrap; width: 100%;
  unicode-bidi: plaintext;
  font: 12px ui-monospace, "DejaVu Sans Mono", monospace; }
]==]

report_output.section = [==[
<section class="box" id="output" aria-labelledby="outputhead" hidden>
<h2><span id="outputhead">Log lines</span> <small id="outputcount"></small>
<label>filter <input id="outputfilter" type="search"></label></h2>
<div><table id="outputrows"></table></div></section>]==]

report_output.script = [==[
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
      element("td", r.member ? "member " + r.member : ""),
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
]==]

return report_output
