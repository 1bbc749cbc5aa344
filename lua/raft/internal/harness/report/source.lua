-- SPDX-License-Identifier: MIT
--
-- source.lua - the section of the HTML page that shows the machine's files, and
-- marks the lines that never ran.

local coverage = require "raft.coverage"
local markup = require("raft.internal.support.printable").markup

local report_source = {}

report_source.style = [==[
#source { margin: 12px 20px 0; flex: none; }
#source summary { padding: 6px 12px; cursor: pointer; overflow-wrap: anywhere; }
#source pre { margin: 0; max-height: 60vh; overflow: auto;
  font: 12px/1.5 ui-monospace, "DejaVu Sans Mono", monospace; }
#source pre > * { display: block; min-width: max-content; }
#source mark { background: var(--fault); color: var(--bad); }
#source small { font: inherit; color: var(--soft); user-select: none; }
]==]

local function file_html(file)
  local rows, missed, partial, parts = {}, 0, nil, {}
  for _, row in ipairs(file.rows) do
    rows[row.line] = row
  end
  for text in file.source:gsub("[^\n]$", "%0\n"):gmatch "([^\n]*)\n" do
    local line = #parts + 1
    local row, tag, shown = rows[line], "span", ""
    if row and row.count == 0 then
      tag, shown, missed = "mark", "never", missed + 1
    elseif row and row.is_partial then
      shown, partial = ("%.0fx?"):format(row.count), (partial or 0) + 1
    elseif row then
      shown = ("%.0fx"):format(row.count)
    end
    parts[line] = ("<%s><small>%5d %9s  </small>%s</%s>"):format(tag, line,
      shown, markup(text), tag)
  end
  return ("<details><summary>%s: %d of %d lines never ran%s</summary>"
    .. '<pre tabindex="0">%s</pre></details>\n'):format(markup(file.path),
    missed, #file.rows, coverage.caveats { partial = partial },
    table.concat(parts))
end

---@param run Run
---@return string html "" if no lines were counted
function report_source.section(run)
  local parts = {}
  for i, file in ipairs(coverage.lines(run.line_hits or {})) do
    parts[i] = file_html(file)
  end
  if not parts[1] then
    return ""
  end
  return '<section class="box" id="source"><h2>Source <small>over all seeds'
    .. " that ran</small></h2>\n" .. table.concat(parts) .. "</section>"
end

return report_source
