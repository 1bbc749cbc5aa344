-- SPDX-License-Identifier: MIT
--
-- languages.lua - the languages in which the course can be taken.
--
-- Each has a directory of its name with skeleton.txt and solution.txt. The
-- solution holds all stages: after a line "@4", the lines belong to stage 4 and
-- later ones; after "@4-7", to these stages only. Its node.md replaces the
-- section "The node" of README.md, which shows Lua.

local course = require "raft.lab.course"

local languages = {}

---@class LabLanguage
---@field name string
---@field file string the learner's file
---@field program string the option 'program' in the learner's stage files, as
--- Lua source
---@field stages integer? how many stages the solution covers; nil: no solution
---@field files table<string, string>? further files for the learner: the path
--- below this directory, by name

--- The first is the default, and the one that the stage files here name.
---@type LabLanguage[]
languages.all = {
  { name = "lua", file = "my_raft.lua", program = '"../../my_raft.lua"',
    stages = 10 },
  { name = "python", file = "my_raft.py", stages = 10,
    program = '{ "python3", "../../my_raft.py" }',
    files = { ["luaraft.py"] =
      "../internal/harness/program/python/luaraft.py" } },
  { name = "go", file = "my_raft.go", program = '"../../my_raft.go"',
    stages = 10, files = { ["go.mod"] = "go/module.txt",
      ["luaraft/luaraft.go"] = "../internal/harness/program/go/luaraft.go" } },
  -- Any other language: the learner's command follows the skeleton.
  { name = "program", file = "my_raft.sh",
    program = '{ "sh", "../../my_raft.sh" }' },
}

--- Returns the model solution as of a stage.
---@param language LabLanguage
---@param stage integer
---@return string source
function languages.solution(language, stage)
  local lines, is_shown = {}, true
  for line in course.read(language.name .. "/solution.txt"):gmatch "[^\n]*\n" do
    local first, last = line:match "^@(%d+)%-?(%d*)\n"
    if first then
      is_shown = tonumber(first) <= stage and stage <= (tonumber(last) or stage)
    elseif is_shown then
      lines[#lines + 1] = line
    end
  end
  return table.concat(lines)
end

return languages
