-- SPDX-License-Identifier: MIT
--
-- story.lua - shows the story of a service's failure (state/story.lua) as text,
-- and at the top of the HTML page.

local printable = require "raft.internal.support.printable"
local quantity = require "raft.internal.support.quantity"

local report_story = {}

local SECOND, MINUTE = 1000000, 60 * 1000000
local COLUMN_MAX, LINE_MAX = 44, 110 -- in bytes; longer texts get more lines
local NOT_REPRODUCED = "(These calls alone do not cause the failure. The rows"
  .. " show a member that never restarts.)"

local function pause_text(us)
  local unit = us >= 10 * MINUTE and MINUTE or SECOND
  return quantity.duration_text(math.floor(us / unit + 0.5) * unit) .. ": "
end

-- Returns what a row's call was, and how it ended.
local function call_text(row)
  local text = row.call or ""
  if row.kind == "fault" then
    text = "fault: " .. text
  elseif row.kind ~= "command" then
    text = row.call and row.kind .. " " .. text or row.kind
  end
  if row.caller then
    text = ("as %s: %s"):format(row.caller, text)
  end
  if row.code then
    text = ("%s --> refused (%s): %s"):format(text, row.code, row.error)
  elseif row.error then
    text = ("%s --> error: %s"):format(text, row.error)
  elseif row.answer then
    text = text .. " --> " .. row.answer
  elseif row.waits then
    text = text .. " waits"
  end
  return row.count > 1 and ("%s (%d times)"):format(text, row.count) or text
end

-- Returns the lines as { call, changes }. A call begins with the time since the
-- previous one, if that is a second or more.
local function lines_of(story)
  local lines, time = {}, nil
  if story.omitted > 0 and not story.is_selected then
    lines[1] = { ("(earlier rows: %d)"):format(story.omitted), {} }
  end
  for _, row in ipairs(story.rows) do
    local us = time and row.time_us and row.time_us - time or 0
    table.insert(lines, { (us >= SECOND and pause_text(us) or "")
      .. call_text(row), row.changes or {}, kind = row.kind })
    time = row.time_us and row.time_us + (row.span_us or 0) or time
  end
  if story.omitted > 0 and story.is_selected then
    table.insert(lines, { ("(other rows: %d)"):format(story.omitted), {} })
  end
  return lines
end

--- Returns the lines for a terminal.
---@param story raft.Story?
---@param margin string
---@return string text empty without a story
function report_story.text(story, margin)
  if not story then
    return ""
  end
  local lines, width, texts = lines_of(story), 0, {}
  for _, line in ipairs(lines) do
    if line[2][1] and #line[1] <= COLUMN_MAX then
      width = math.max(width, #line[1])
    end
  end
  local below = "\n" .. margin .. (" "):rep(width + 3)
  for i, line in ipairs(lines) do
    local changes = table.concat(line[2], "; ")
    if width + #changes > LINE_MAX then
      changes = table.concat(line[2], below)
    end
    texts[i] = line[1]
    if line[2][1] then
      texts[i] = line[1] .. (#line[1] > width and below
        or (" "):rep(width + 3 - #line[1])) .. changes
    end
  end
  table.insert(texts, story.failure)
  if story.is_reproduced == false then
    table.insert(texts, NOT_REPRODUCED)
  end
  return margin .. table.concat(texts, "\n" .. margin) .. "\n"
end

report_story.style = [==[
#told { margin: 16px 20px; }
#told table { margin: 8px 0; width: auto; }
#told tr { cursor: auto; }
#told th { position: static; }
#told td { font: 13px/1.5 ui-monospace, "DejaVu Sans Mono", monospace;
  text-align: left; white-space: normal; padding: 4px 28px 4px 8px;
  overflow-wrap: anywhere; }
#told .fault td { color: var(--faultline); }
#told .failure { color: var(--bad); font-weight: 600; margin: 8px;
  overflow-wrap: anywhere; }
#raft > summary { margin: 0 20px 12px; cursor: pointer; font-weight: 600; }
]==]

-- The timeline measures its width, which it lacks while it is folded.
local PAGE = [==[
<section class="box" id="told"><h1>$title</h1>
<p class="failure">$failure</p>
<table><thead><tr><th scope="col">$heading</th>
<th scope="col">what it changed</th></tr></thead><tbody>
$rows</tbody></table>
$remark</section>
<details id="raft" ontoggle="window.dispatchEvent(new Event('resize'))"
$open><summary>Raft: the members and messages of the whole run</summary>
$body</details>]==]

--- Puts a run's story above the body of its page, and folds that body if the
--- service is at fault.
---@param body string HTML
---@param run Run
---@return string html
function report_story.around(body, run)
  local story, rows = run.story, {}
  if not story then
    return body
  end
  for i, line in ipairs(lines_of(story)) do
    local changes = {}
    for at, change in ipairs(line[2]) do
      changes[at] = printable.markup(change)
    end
    rows[i] = ('<tr class="%s"><td>%s</td><td>%s</td></tr>\n'):format(
      line.kind or "", printable.markup(line[1]), table.concat(changes, "<br>"))
  end
  return (PAGE:gsub("%$(%l+)", { body = body, rows = table.concat(rows),
    title = printable.markup(run.title or "run"),
    heading = story.is_shrunk and "call of the shrunk run" or "call",
    failure = printable.markup(story.failure),
    remark = story.is_reproduced == false and NOT_REPRODUCED or "",
    open = story.blames_service and "" or " open" }))
end

return report_story
