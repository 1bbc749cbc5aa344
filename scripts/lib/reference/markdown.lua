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

--- Like markdown.table, but leaves out the columns whose cells are all empty.
---@param header string[]
---@param rows string[][] are changed
---@return string
function markdown.filled_table(header, rows)
  for column = #header, 1, -1 do
    local is_empty = true
    for _, row in ipairs(rows) do
      is_empty = is_empty and row[column] == ""
    end
    if is_empty then
      table.remove(header, column)
      for _, row in ipairs(rows) do
        table.remove(row, column)
      end
    end
  end
  return markdown.table(header, rows)
end

---@param heading string
---@return string id that GitHub and the site give this heading
function markdown.id(heading)
  return (heading:lower():gsub("[^%w_ -]", ""):gsub(" ", "-"))
end

---@param heading string
---@return string html lets links to such a heading lead to a row of a table
function markdown.anchor(heading)
  return ('<a id="%s"></a>'):format(markdown.id(heading))
end

return markdown
