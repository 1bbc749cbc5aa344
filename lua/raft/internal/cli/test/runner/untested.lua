-- SPDX-License-Identifier: MIT
--
-- untested.lua - lists each file that luaraft test has found, but not tested.

local core = require "raft.core"
local shell = require "raft.internal.support.shell"

local untested = {}

-- A file may have several paths, or be gone.
local function identity(path)
  local what, found = core.file_look(path)
  return what and found or path
end

--- Makes the entry of a file that is only named.
---@param path string
---@param why string
---@param command string? that would test it, with %s for the path
---@return raft.cli.test.File
function untested.entry(path, why, command)
  return { path = path, verdict = "skipped", text = why, command = (command
    or "luaraft test %s"):format(shell.typed((path:gsub("^%-", "./-")))) }
end

--- Compares what was found with what has run. A .busted may select other files
--- than luaraft expects, so only busted's own records count for a spec.
---@param inventory table<string, raft.cli.test.File[]>
---@param cases raft.cli.test.Case[] of all parts
---@return raft.cli.test.File[] entries sorted by path
function untested.list(inventory, cases)
  local list, is_told = {}, {}
  local function add(entry)
    if not is_told[identity(entry.path)] then
      is_told[identity(entry.path)] = true
      table.insert(list, entry)
    end
  end
  for _, case in ipairs(cases) do
    for _, path in ipairs(case.files or {}) do
      is_told[identity(path)] = true
    end
    if case.file and case.part ~= "specs" and case.verdict ~= "skipped" then
      is_told[identity(case.file)] = true
    end
  end
  for _, case in ipairs(cases) do
    for _, path in ipairs(case.idle or {}) do
      add(untested.entry(path, "no test, or only pending or excluded ones"))
    end
  end
  for _, entry in ipairs(inventory.untested or {}) do
    add(entry)
  end
  for _, file in ipairs(inventory.specs) do
    for _, path in ipairs(file.members or { file.path }) do
      add(untested.entry(path, "busted reported no test of it"))
    end
  end
  for _, case in ipairs(cases) do
    if case.file and case.part ~= "specs" and not case.is_no_test then
      add(untested.entry(case.file, case.text or "skipped", case.command))
    end
  end
  table.sort(list, function(a, b) return a.path < b.path end)
  return list
end

return untested
