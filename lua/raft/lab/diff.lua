-- SPDX-License-Identifier: MIT
--
-- diff.lua - the difference between two texts, as diff -u prints it.

local diff = {}

local CONTEXT = 3 -- unchanged lines around a change

local function lines_of(text)
  local lines = {}
  for line in text:gmatch "[^\n]*\n" do
    lines[#lines + 1] = line
  end
  return lines
end

-- Returns at [i][j] the length of the longest common subsequence of the old
-- lines from i on and the new ones from j on.
local function common_lengths(old, new)
  local common = {}
  for i = #old + 1, 1, -1 do
    common[i] = {}
    for j = #new + 1, 1, -1 do
      if i > #old or j > #new then
        common[i][j] = 0
      elseif old[i] == new[j] then
        common[i][j] = common[i + 1][j + 1] + 1
      else
        common[i][j] = math.max(common[i + 1][j], common[i][j + 1])
      end
    end
  end
  return common
end

-- Lists all lines with their signs, each with its place in both texts. A last
-- row marks the ends.
local function rows_of(old, new)
  local common, rows, i, j = common_lengths(old, new), {}, 1, 1
  while i <= #old or j <= #new do
    local row = { old = i, new = j, is_change = old[i] ~= new[j] }
    if not row.is_change then
      row.text, i, j = " " .. old[i], i + 1, j + 1
    elseif i <= #old and common[i + 1][j] == common[i][j] then
      row.text, i = "-" .. old[i], i + 1
    else
      row.text, j = "+" .. new[j], j + 1
    end
    rows[#rows + 1] = row
  end
  rows[#rows + 1] = { old = i, new = j }
  return rows
end

-- Lists the ranges of rows that are printed.
local function hunks_of(rows)
  local hunks = {}
  for at, row in ipairs(rows) do
    if row.is_change then
      if #hunks == 0 or at - CONTEXT > hunks[#hunks].last + 1 then
        hunks[#hunks + 1] = { first = math.max(at - CONTEXT, 1) }
      end
      hunks[#hunks].last = math.min(at + CONTEXT, #rows - 1)
    end
  end
  return hunks
end

--- Returns a unified diff, which patch -p1 applies.
---@param name string of the file
---@param old string whole lines, at least one
---@param new string likewise
---@return string
function diff.unified(name, old, new)
  local rows = rows_of(lines_of(old), lines_of(new))
  local parts = { ("--- a/%s\n+++ b/%s\n"):format(name, name) }
  for _, hunk in ipairs(hunks_of(rows)) do
    local first, after = rows[hunk.first], rows[hunk.last + 1]
    parts[#parts + 1] = ("@@ -%d,%d +%d,%d @@\n"):format(first.old,
      after.old - first.old, first.new, after.new - first.new)
    for at = hunk.first, hunk.last do
      parts[#parts + 1] = rows[at].text
    end
  end
  return table.concat(parts)
end

return diff
