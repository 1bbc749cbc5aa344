-- SPDX-License-Identifier: MIT
--
-- recorded_changes.lua - runs a change of spec/fixture/semantics/N/changes.lua
-- under any semantics, and compares its results with the recorded ones.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local first_library = require "spec.services.first_library"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local PLAIN = [=[
%s
local M, handlers = {}, {}
M.__index = M
local function reset(self)
  self.list, self.status, self.long = {}, "open", ("x"):rep(1000)
  self.map = require("raft.ordered").compact { long = self.long }
  return self
end
function M.new() return reset(setmetatable({}, M)) end
function handlers:reset() reset(self) end
function M:apply(command) return handlers[command[1]](self, command[2]) end
%s
return M]=]

local recorded_changes = {}

local library, rigs -- of the change that runs

local function keep(machine)
  table.insert(rigs, Rig.of(machine))
  return rigs[#rigs]
end

local function service_code(source, number, answers)
  library.sources[""], library.semantics = Rig.file_of(source), number
  library.options, library.variables = nil, answers and answers.variables
  library.renames = answers and answers.renames
  return version.encode(library)
end

local function open_code(code)
  return keep(assert(core.machine_open({ machine = "raft.kv" }, code, 1)))
end

local function open(change, number)
  local handlers = {}
  for i, row in ipairs(change.rows) do
    handlers[i] = ("function %s:c%d(n) %s end"):format(
      change.service and "S.command" or "handlers", i, row[2])
  end
  local top, text = change.top or "", table.concat(handlers, "\n")
  if change.service then
    return open_code(service_code(top .. "\n" .. text, number))
  end
  return keep(assert(workshop.open(PLAIN:format(top, text),
    { semantics = number })))
end

local function most_that_fits(rig, verb)
  local fits, fails = 0, 4096
  while fails - fits > 1 do
    local n = math.floor((fits + fails) / 2)
    rig:run "reset"
    if select(2, rig:apply { command = { verb, n }, full = true }) then
      fails = n
    else
      fits = n
    end
  end
  return fits
end

local function without_line(message)
  return (message:gsub("^[^ ]*:%d+: ", ""))
end

local function result_of(rig, verb, row)
  if row.full then
    return most_that_fits(rig, verb)
  end
  local answer, message = rig:run(verb, row.argument, row.surplus)
  if message then
    return without_line(message)
  end
  return answer
end

-- Runs the command "put", and upgrades to the edited source. Returns the rig,
-- or nil and the reason why the upgrade has failed.
local function upgraded(source, edit, number)
  local at = assert(source:find(edit[2], 1, true))
  local rig = open_code(service_code(source, number))
  assert(not select(2, rig:run("put", 3)))
  local ok, message = rig.machine:prepare { number = 2, index = 2,
    time = rig.time, code = service_code(source:sub(1, at - 1) .. edit[3]
      .. source:sub(at + #edit[2]), number, edit) }
  if not ok then
    return nil, message
  end
  assert(rig.machine:switch())
  return rig
end

local function closes_index(source, edit, number)
  local rig = assert(upgraded(source, edit, number))
  return select(2, rig:ask "count") == "indexing"
end

local function answer_after(source, upgrade, number)
  local rig, message = upgraded(source, upgrade, number)
  if not rig then
    return without_line(message)
  end
  return assert(rig:ask "get")
end

local function find_differences(change, number, most)
  local found = {}
  local function compare(row, result)
    if result ~= row[1] then
      table.insert(found, { code = row[2], recorded = row[1], got = result })
    end
  end
  for _, edit in ipairs(change.edits or {}) do
    compare(edit, closes_index(change.source, edit, number))
  end
  for _, upgrade in ipairs(change.upgrades or {}) do
    compare(upgrade, answer_after(change.source, upgrade, number))
  end
  local rig = change.rows and open(change, number)
  for i, row in ipairs(change.rows or {}) do
    if found[most] then -- a later row may halt a machine of other semantics
      break
    elseif row.restart then
      local before = rig
      rig = open_code(before.machine:code())
      if not pcall(function() assert(rig:restore(before)) end) then
        compare(row, "no snapshot")
        break
      end
    end
    compare(row, result_of(rig, "c" .. i, row))
  end
  return found
end

--- Returns a function that lists the rows of a change with other results. It
--- runs no further commands once it has found 'most' of them.
---@param release string whose archive has the library for services
---@param name string of a service in that archive
---@return fun(change: table, semantics: integer, most: integer?): table[]
function recorded_changes.of_release(release, name)
  local code
  return function(change, number, most)
    code = code or first_library.read_code(release, name)
    library, rigs = code, {}
    local ok, found = pcall(find_differences, change, number, most)
    for _, rig in ipairs(rigs) do
      rig.machine:close()
    end
    assert(ok, found)
    return found
  end
end

return recorded_changes
