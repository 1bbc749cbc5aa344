-- SPDX-License-Identifier: MIT
--
-- replicas.lua - applies a runner's log to other instances of the machine, and
-- compares their results and states.
--
-- Members must agree, although only some of them answer queries and each may
-- batch the entries differently. So two new instances apply the log entry by
-- entry, and a third applies it in batches. All must end in the state of the
-- runner's instance, which has also answered the queries.
--
-- The texts of errors are not compared. The first difference is raised as a
-- raft.fuzz.Failure, which compare.all catches.

local bare = require "raft.machine.bare"
local core = require "raft.core"
local coverage = require "raft.coverage"
local explain = require "raft.internal.fuzz.compare.explain"

---@class raft.fuzz.Replicas
---@field runner raft.fuzz.Runner
---@field log table[] the runner's entries
---@field handles raft.core.Machine[]
---@field opened integer how many instances were made, with the runner's
---@field states (string|false)[] the state's hash after each entry
local Replicas = {}
Replicas.__index = Replicas

---@param runner raft.fuzz.Runner
---@return raft.fuzz.Replicas
function Replicas.new(runner)
  return setmetatable({ runner = runner, log = runner.log, handles = {},
    opened = 1, states = {} }, Replicas)
end

--- Ends the comparisons.
---@param kind string
---@param text string
---@param index integer
function Replicas.fail(kind, text, index)
  error({ kind = kind, key = kind, text = text, index = index }, 0)
end

--- Opens an instance, and applies the entries up to 'last'.
---@param last integer
---@param is_counted boolean? its lines count as covered
---@param version raft.machine.BareVersion?
---@return raft.core.Machine
function Replicas:open(last, is_counted, version)
  self.opened = self.opened + 1
  local handle = assert(self.runner:open(self.opened, is_counted, version))
  table.insert(self.handles, handle)
  for index = 1, last do
    handle:apply { self.log[index] }
  end
  return handle
end

--- Closes the instances so far.
function Replicas:close()
  for _, handle in ipairs(self.handles) do
    coverage.add(self.runner.lines, handle:lines())
    self.runner:note(handle:notes())
    handle:close()
  end
  self.handles = {}
end

-- The text of an error is not compared.
local function encoded(result)
  if result.status == "ok" then
    return "ok" .. select(2, assert(core.encode(result.value)))
  end
  return result.status
end

local function shown(result)
  if result.status == "ok" then
    return explain.show(result.value)
  end
  return "the error " .. explain.show(result.value)
end

--- Applies entries as one batch, and compares the results with the runner's.
---@param handle raft.core.Machine
---@param first integer
---@param last integer
---@param name string of the instance, such as "a replay"
---@param suspect "snapshot"? the method to which a message points
function Replicas:apply(handle, first, last, name, suspect)
  local entries = {}
  for index = first, math.min(last, #self.log) do
    entries[#entries + 1] = self.log[index]
  end
  local results, message = handle:apply(entries)
  if not results then
    return self.fail("halts", name .. ": " .. message, first)
  end
  for i, result in ipairs(results) do
    local index = first + i - 1
    local expected = self.runner.results[index]
    if encoded(result) ~= encoded(expected) then
      local text = ("%s answers differently: %s, not %s"):format(name,
        shown(result), shown(expected))
      if suspect then
        text = text .. explain.states(handle, self:open(index), suspect)
      end
      self.fail("diverges", text, index)
    end
  end
end

local function state_of(self, handle, index)
  local hash, message, code = handle:digest()
  self.runner.is_stateless = code == "no_method"
  if not hash and not self.runner.is_stateless then
    self.fail("state", "after this command the state cannot be put into a"
      .. " snapshot: " .. bare.reason(message), index)
  end
  return hash or false
end

--- Compares the state of an instance that has applied the entry 'index'.
---@param handle raft.core.Machine
---@param index integer
---@param name string
---@param suspect "apply"|"snapshot"
function Replicas:check_state(handle, index, name, suspect)
  if state_of(self, handle, index) ~= self.states[index] then
    self.fail("diverges", name .. " has another state than the original"
      .. explain.states(handle, self:open(index), suspect), index)
  end
end

--- Compares two more members after each entry, and then a replay in batches.
function Replicas:test()
  local first, second = self:open(0, true), self:open(0)
  for index = 1, #self.log do
    self:apply(first, index, index, "another member")
    self:apply(second, index, index, "another member")
    self.states[index] = state_of(self, first, index)
    if state_of(self, second, index) ~= self.states[index] then
      self.fail("diverges", "members answer alike, but their states differ"
        .. explain.states(second, first, "apply"), index)
    end
  end
  self:check_state(self.runner.handle, #self.log, "a queried member", "apply")
  local replay = self:open(0)
  for index = 1, #self.log, 7 do
    self:apply(replay, index, index + 6, "a replay")
  end
  self:check_state(replay, #self.log, "a replay", "apply")
end

return Replicas
