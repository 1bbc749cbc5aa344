-- SPDX-License-Identifier: MIT
--
-- tour.lua - the table of a tour, at the top of the HTML page. A cell links to
-- the time of its fault, in the form that timeline/view.js reads.

local grid = require "raft.internal.harness.tour.grid"
local markup = require("raft.internal.support.printable").markup

local report_tour = {}

local WIDTH_US = 3 * 1000 * 1000 -- of the view around a fault
local COUNTS_LEGEND = '"3 of 4": three of four faults met a job in progress.'

report_tour.style = [==[
#tour { margin: 10px 0 0; overflow-x: auto; }
#tour table { width: auto; font-size: 14px; }
#tour th, #tour td { position: static; padding: 3px 24px 3px 8px;
  white-space: nowrap; cursor: auto; }
#tour a { color: inherit; }
#tour .ok { color: var(--ok); }
#tour .open { color: var(--unknown); }
#tour .bad { color: var(--bad); background: var(--fault); font-weight: 650; }
#tour p { margin: 6px 8px 0; }
#tour small { color: var(--soft); font-weight: 400; }
]==]

local function link(cell, text)
  if not cell.from_us then
    return markup(text)
  end
  return ('<a href="#t=%.0fus&amp;w=%dus" data-operation="%s">%s</a>'):format(
    cell.at_us or cell.from_us, WIDTH_US, markup(cell.operation or ""),
    markup(text))
end

local function cell_html(cell)
  if not cell then
    return "<td>-</td>"
  end
  local class = cell.is_bad and "bad" or cell.verdict == "ok" and "ok" or "open"
  local counts = cell.injections
    and (" <small>%d of %d</small>"):format(cell.mid_job, cell.injections)
  return ('<td class="%s">%s%s</td>'):format(class,
    link(cell, grid.label(cell)), counts or "")
end

---@param run Run
---@return string html empty if the run had no tour
function report_tour.section(run)
  if not (run.tour and run.tour[1]) then
    return ""
  end
  local faults, rows = grid.of(run.tour)
  local parts = { '<section id="tour" class="box" aria-label="tour"><table>',
    '<tr><th scope="col">part or link</th>' }
  for _, fault in ipairs(faults) do
    table.insert(parts, '<th scope="col">' .. markup(fault) .. "</th>")
  end
  for _, row in ipairs(rows) do
    table.insert(parts, '</tr><tr><th scope="row">' .. markup(row.name)
      .. "</th>")
    for _, fault in ipairs(faults) do
      table.insert(parts, cell_html(row[fault]))
    end
  end
  table.insert(parts, "</tr></table>")
  for _, cell in ipairs(run.tour) do
    if cell.text then
      table.insert(parts, ("<p>%s: %s.</p>"):format(
        link(cell, cell.row .. " " .. cell.fault), markup(cell.text)))
    end
  end
  return ("%s<p><small>%s %s</small></p></section>"):format(
    table.concat(parts, "\n"), markup(grid.LEGEND),
    run.tour[1].injections and COUNTS_LEGEND or "")
end

return report_tour
