-- SPDX-License-Identifier: MIT
--
-- grid.lua - arranges the cells of a tour as a table of rows against faults.

local grid = {}

local FAULTS = { "stop", "kill", "reset", "crash", "pause" }

grid.LEGEND = "In a row a>b, a calls b: stop and kill hit a, and crash hits b."

---@param cell TourCell
---@return string label such as "LOST 1042"
function grid.label(cell)
  local word = cell.is_bad and cell.verdict:upper() or cell.verdict
  return cell.operation and word .. " " .. cell.operation or word
end

---@param cells TourCell[]
---@return string[] faults the columns
---@return table[] rows each has a 'name', and its cells by fault
function grid.of(cells)
  local faults, rows, is_used = {}, {}, {}
  for _, cell in ipairs(cells) do
    if not rows[1] or rows[#rows].name ~= cell.row then
      table.insert(rows, { name = cell.row })
    end
    rows[#rows][cell.fault], is_used[cell.fault] = cell, true
  end
  for _, fault in ipairs(FAULTS) do
    if is_used[fault] then
      table.insert(faults, fault)
    end
  end
  return faults, rows
end

--- Returns the table and the sentences of its cells, for a terminal.
---@param cells TourCell[]
---@return string
function grid.text(cells)
  local faults, rows = grid.of(cells)
  local lines = { [0] = "" }
  for i, row in ipairs(rows) do
    lines[i] = "  " .. row.name
  end
  for _, fault in ipairs(faults) do
    local width = 0
    for i = 0, #rows do
      width = math.max(width, #lines[i] + 2)
    end
    lines[0] = lines[0] .. (" "):rep(width - #lines[0]) .. fault
    for i, row in ipairs(rows) do
      lines[i] = lines[i] .. (" "):rep(width - #lines[i])
        .. (row[fault] and grid.label(row[fault]) or "-")
    end
  end
  table.insert(lines, "\n  " .. grid.LEGEND)
  for _, cell in ipairs(cells) do
    if cell.text then
      table.insert(lines, ("  %s %s: %s."):format(cell.row, cell.fault,
        cell.text))
    end
  end
  return "\n" .. table.concat(lines, "\n", 0) .. "\n\n"
end

return grid
