-- SPDX-License-Identifier: MIT
--
-- markdown.lua - pieces of generated pages.

local markdown = {}

--- A cell may have no "|": in code, MkDocs and GitHub escape it differently.
---@param header string[]
---@param rows string[][]
---@return string text of a table, without a final line break
function markdown.table(header, rows)
  local lines = { "| " .. table.concat(header, " | ") .. " |",
    ("|---"):rep(#header) .. "|" }
  for _, row in ipairs(rows) do
    local line = "| " .. table.concat(row, " | "):gsub("%s*\n%s*", " ") .. " |"
    local _, bars = line:gsub("|", "")
    assert(bars == #header + 1, "wrong number of cells: " .. line)
    lines[#lines + 1] = line
  end
  return table.concat(lines, "\n")
end

return markdown
