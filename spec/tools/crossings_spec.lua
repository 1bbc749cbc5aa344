-- SPDX-License-Identifier: MIT
--
-- Checks the tables of spec/crossings.md.

local whole_file = require "spec.support.whole_file"

local read = whole_file.read

-- Returns the cells of each table on the page, without the headings.
local function tables_of(page)
  local tables = {}
  for body in page:gmatch "\n|%-[^\n]*\n(.-\n)\n" do
    local rows = {}
    for line in body:gmatch "[^\n]+" do
      rows[#rows + 1] = {}
      for cell in line:gmatch " *([^|]-) *|" do
        table.insert(rows[#rows], cell)
      end
      table.remove(rows[#rows], 1) -- the text before the first bar
    end
    tables[#tables + 1] = rows
  end
  return tables
end

describe("spec/crossings.md #once", function ()
  local tables = tables_of(read "spec/crossings.md")
  local cells, specs = tables[1], tables[2]

  it("names a listed spec in each of its 30 cells", function ()
    local is_listed, count = {}, 0
    for _, row in ipairs(specs) do
      is_listed[row[1]] = true
    end
    for _, row in ipairs(cells) do
      for column = 2, #row do
        for name in (row[column] .. ", "):gmatch "(.-), " do
          assert.is_true(is_listed[name], row[1] .. ": " .. name)
        end
        count = count + 1
      end
    end
    assert.equal(30, count)
  end)

  it("lists only specs that exist", function ()
    for _, list in ipairs { specs, tables[4] } do
      for _, row in ipairs(list) do
        assert.truthy(read(row[2]:match "`(.*)`"):find('"' .. row[3] .. '"', 1,
          true), row[3])
      end
    end
  end)
end)
