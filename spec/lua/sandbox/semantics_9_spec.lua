-- SPDX-License-Identifier: MIT
--
-- A stored log must give the same results in every release. So each change of
-- semantics 9 has recorded results, which semantics 8 does not give.

local Rig = require "spec.services.rig"
local changes = require "spec.fixture.semantics.9.changes"
local core = require "raft.core"
local first_library = require "spec.services.first_library"
local semantics = require "raft.machine.semantics"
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

local library, rigs

local function keep(machine)
  table.insert(rigs, Rig.of(machine))
  return rigs[#rigs]
end

local function service_code(source, number)
  library = library or first_library.read_code("2.0.0", "bakery")
  library.sources[""], library.semantics = Rig.file_of(source), number
  library.options, library.variables = nil, nil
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

local function result_of(rig, verb, row)
  if row.full then
    return most_that_fits(rig, verb)
  end
  local answer, message = rig:run(verb, row.argument)
  if message then
    return (message:gsub("^[^ ]*:%d+: ", ""))
  end
  return answer
end

local function closes_index(source, edit, number)
  local at = assert(source:find(edit[2], 1, true))
  local rig = open_code(service_code(source, number))
  rig:run("put", 3)
  assert(rig.machine:prepare { number = 2, index = 2, time = rig.time,
    code = service_code(source:sub(1, at - 1) .. edit[3]
      .. source:sub(at + #edit[2]), number) })
  assert(rig.machine:switch())
  return select(2, rig:ask "count") == "indexing"
end

-- Returns the first row with another result, and that result.
local function find_difference(change, number)
  for _, edit in ipairs(change.edits or {}) do
    local is_closed = closes_index(change.source, edit, number)
    if is_closed ~= edit[1] then
      return edit[2], is_closed
    end
  end
  local rig = change.rows and open(change, number)
  for i, row in ipairs(change.rows or {}) do
    if row.restart then
      local before = rig
      rig = open_code(before.machine:code())
      if not pcall(function() assert(rig:restore(before)) end) then
        return row[2], "no snapshot"
      end
    end
    local result = result_of(rig, "c" .. i, row)
    if result ~= row[1] then
      return row[2], result
    end
  end
end

describe("semantics 9 #slow", function()
  before_each(function() rigs = {} end)

  after_each(function()
    for _, rig in ipairs(rigs) do
      rig.machine:close()
    end
  end)

  it("has recorded results for each of its changes", function()
    for name, number in pairs(semantics.SINCE) do
      assert.equal(number == 9, changes[name] ~= nil, name)
    end
  end)

  for name, change in pairs(changes) do
    it("gives the results of " .. name .. ", unlike 8", function()
      assert.same({}, { find_difference(change, 9) })
      assert.is_string((find_difference(change, 8)))
    end)
  end
end)
