-- SPDX-License-Identifier: MIT
--
-- text.lua - shows the evidence for a run, in the last lines of its summary.

local text = {}

local SHOWN_MAX = 20 -- more than there can be members
local SIGNAL_MAX = 64

-- Adds a line with the text of each row, unless there are no rows.
local function add(lines, title, rows, show)
  local parts = {}
  for i = 1, math.min(#rows, SHOWN_MAX) do
    parts[i] = show(rows[i])
  end
  if #rows > SHOWN_MAX then
    parts[#parts + 1] = ("and %d more"):format(#rows - SHOWN_MAX)
  end
  if parts[1] then
    lines[#lines + 1] = ("  %s: %s\n"):format(title, table.concat(parts, ", "))
  end
end

local function answers(row)
  local shown = ("%d: %d"):format(row.id, row.answers)
  if row.refusals > 0 then
    return ("%s (refused %d)"):format(shown, row.refusals)
  elseif not row.serves then
    return shown .. " (serves no clients)"
  end
  return shown
end

local function final_reads(row)
  return ("%d: %d"):format(row.id, row.final_reads)
end

local function dropped(crash)
  return ("%.0f"):format(crash.dropped_bytes)
end

local function damage(rot)
  return ("member %d: %s %s at byte %.0f"):format(rot.member, rot.file,
    rot.truncated and "truncated" or "changed", rot.byte)
end

-- A supervisor or a shell passes a signal on as an exit code.
local function exit(row)
  local shown = ("member %d with code %d"):format(row.member, row.code)
  if row.code > 128 and row.code <= 128 + SIGNAL_MAX then
    shown = ("%s (signal %d)"):format(shown, row.code - 128)
  end
  if row.count > 1 then
    shown = ("%s (%d times)"):format(shown, row.count)
  end
  return shown
end

local function stopped(cut)
  return ("%.0f"):format(cut.stopped)
end

---@param evidence RunEvidence?
---@return string lines possibly none
function text.of(evidence)
  if not evidence then
    return ""
  end
  local lines, readers = {}, {}
  for _, row in ipairs(evidence.members) do
    if row.final_reads > 0 or row.final_error then
      readers[#readers + 1] = row
    end
  end
  add(lines, "answers by member", evidence.members, answers)
  add(lines, "final reads by member", readers, final_reads)
  add(lines, "bytes dropped by each crash", evidence.crashes, dropped)
  add(lines, "actions that succeeded", evidence.actions, function(row)
    return ("%s: %d of %d"):format(row.name, row.succeeded, row.begun)
  end)
  add(lines, "damage of each rot", evidence.rots, damage)
  add(lines, evidence.cuts_stop .. " stopped by each cut", evidence.cuts,
    stopped)
  add(lines, "exits", evidence.exits, exit)
  for _, warning in ipairs(evidence.warnings) do
    lines[#lines + 1] = ("  warning: %s\n"):format(warning)
  end
  return table.concat(lines)
end

return text
