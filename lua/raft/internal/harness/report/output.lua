-- SPDX-License-Identifier: MIT
--
-- output.lua - the section of the HTML page that lists what the members of
-- a program or of another service have logged in the visible time.

local report_output = {}

report_output.style = [==[
#output { margin: 12px 20px 0; flex: none; }
#output h2 { display: flex; gap: 8px; align-items: baseline; flex-wrap: wrap; }
#output label { margin-left: auto; font-weight: 400; color: var(--soft); }
#output div { max-height: 260px; overflow: auto; }
#output tr { cursor: pointer; }
#output .followed { color: var(--bad); }
#output .followed td { background: var(--fault); }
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

return report_output
