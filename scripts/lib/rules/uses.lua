-- SPDX-License-Identifier: MIT
--
-- uses.lua - checks that the Lua modules that replicate need none of those for
-- testing and learning.
--
-- A module's use is the heading above its row in include.DOCUMENT. The
-- order of the rows (include.lua) is not enough: it allows anything within
-- internal/cli, and does not see that the field raft.sim loads a module.

local include = require "scripts.lib.rules.include"
local source = require "scripts.lib.rules.source"

local uses = {}

local OTHERS = { Test = true, Learn = true }

-- Returns the modules that a line requires, or loads as a field of "raft".
-- 'bare' is the line without comments and the contents of strings.
local function modules_of(line, bare)
  local names = {}
  for field in bare:gmatch "%f[%w_.]raft%.(%a+)" do
    names[#names + 1] = "raft." .. field
  end
  if bare:find "%f[%w_]require%f[^%w_]" then
    for name in line:gmatch '"(raft%.[%w_.]+)"' do
      names[#names + 1] = name
    end
    for field in line:gmatch '"raft"%)?%.(%a+)' do
      names[#names + 1] = "raft." .. field
    end
  end
  return names
end

local function check_file(rows, file, found)
  local bare = source.lines(source.bare_lua(file.text))
  for number, line in ipairs(source.lines(file.text)) do
    for _, name in ipairs(modules_of(line, bare[number] or "")) do
      local row = include.row_of(rows, "lua/" .. name:gsub("%.", "/"))
      if row and OTHERS[row.heading] then
        found[#found + 1] = { path = file.path, line = number,
          text = ('a module under "Replicate" must not load %s, which is under'
            .. ' "%s" in %s'):format(name, row.heading, include.DOCUMENT) }
      end
    end
  end
end

--- Reports the modules for replicating that load one for testing or learning.
---@param document string the text of include.DOCUMENT
---@param files { path: string, text: string }[] all sources of the project
---@return table[] complaints
function uses.check(document, files)
  local rows, found, checked = include.rows(document), {}, 0
  for _, file in ipairs(files) do
    local row = file.path:find "%.lua$" and include.row_of(rows, file.path)
    if row and row.heading == "Replicate" then
      check_file(rows, file, found)
      checked = checked + 1
    end
  end
  if checked == 0 then
    found[1] = { path = include.DOCUMENT, line = 1,
      text = 'expected modules under the heading "Replicate", found none' }
  end
  return found
end

return uses
