-- SPDX-License-Identifier: MIT
--
-- no_return.lua - notes the invariants that may have forgotten their 'return',
-- for checks/invariants.lua. One that returns nothing can fail only by an
-- error. So it is "mute" if its own body raises none, until it has run an
-- assert.

local loading = require "raft.machine.loading"
local tokens = require "raft.machine.tokens"

local no_return = {}

local getinfo, sethook = debug.getinfo, debug.sethook
local format, gmatch = string.format, string.gmatch
local assert = assert

local CAN_FAIL = { ["return"] = true, error = true, assert = true }

-- Returns the lines on which a function is defined, if its file is known.
local function source_of(defined)
  local info = getinfo(defined, "S")
  local loader = debug.getregistry()["raft.links"].loader
  for name, source in next, loader.sources do
    if loading.chunk_of(loader, name) == info.source then
      local lines, number = {}, 0
      for line in gmatch(source .. "\n", "[^\n]*\n") do
        number = number + 1
        if number >= info.linedefined and number <= info.lastlinedefined then
          lines[#lines + 1] = line
        end
      end
      return table.concat(lines)
    end
  end
end

local function can_fail_by_itself(defined)
  local source = source_of(defined)
  for _, token in ipairs(tokens.read(source or "")) do
    if CAN_FAIL[token.text] then
      return true
    end
  end
  return source == nil
end

-- The hook displaces the one that counts lines and instructions. So this is a
-- second call, on a state for which the first one has ended.
local function runs_assert(host, invariant, instance)
  local has_run = false
  sethook(function()
    has_run = has_run or getinfo(2, "f").func == assert
  end, "c")
  local ok, problem = host.xpcall(invariant.call, host.handler, instance,
    invariant.check)
  host.checking(invariant.name) -- puts the machine's own hook back
  if not ok then
    host.caught(problem)
  end
  return has_run
end

local function note(watcher, invariant, kind)
  local file, line = watcher.place_of(invariant.check)
  local text = format('%s:%d: the invariant "%s"', file, line, invariant.name)
  local key = kind .. " " .. text
  watcher.host.note(key, { kind = kind, key = key, text = text }, 0)
end

--- Looks at an invariant that has just returned nothing.
---@param watcher raft.watcher.Watcher
---@param invariant table
---@param instance table
function no_return.examine(watcher, invariant, instance)
  if invariant.can_fail == nil then
    invariant.can_fail = can_fail_by_itself(invariant.check)
    if not invariant.can_fail then
      note(watcher, invariant, "mute")
    end
  end
  if not invariant.can_fail and runs_assert(watcher.host, invariant, instance)
  then
    invariant.can_fail = true
    note(watcher, invariant, "asserted")
  end
end

return no_return
