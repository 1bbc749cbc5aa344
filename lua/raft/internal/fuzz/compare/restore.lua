-- SPDX-License-Identifier: MIT
--
-- restore.lua - checks that a snapshot holds all of a machine's state.
--
-- If a snapshot omits something, a restored member differs from the others,
-- often only much later. So the snapshot of the middle of the log is restored
-- into a new instance and into a used one, and both must apply the rest with
-- the original's results and states. Queries must keep their answers too. If a
-- command costs another number of the sandbox's steps after a restore, that
-- reveals a cache, which is only a warning.
--
-- A difference is raised as in compare/replicas.lua.

local core = require "raft.core"
local explain = require "raft.internal.fuzz.compare.explain"

local restore = {}

-- How many entries are applied between taking a snapshot and reading its
-- bytes, to test that they do not change the snapshot.
local SNAPSHOT_LATE = 5

--- Reads the snapshot that an instance has taken.
---@param handle raft.core.Machine
---@return string[]? pieces
---@return string? message
function restore.pieces_of(handle)
  local pieces = {}
  while true do
    local piece, message = handle:pull()
    if not piece then
      return nil, message
    elseif piece == "" then
      return pieces
    end
    pieces[#pieces + 1] = piece
  end
end

-- Returns nil if the machine has no snapshots.
local function take_snapshot(replicas, index)
  local handle, pieces = replicas:open(index, true), nil
  local ok, message, code = handle:snapshot()
  if code == "no_method" then
    return nil
  elseif ok then
    replicas:apply(handle, index + 1, index + SNAPSHOT_LATE,
      "a machine after its snapshot")
    pieces, message = restore.pieces_of(handle)
  end
  if not pieces then
    replicas.fail("snapshot", "a snapshot fails: " .. message, index)
  end
  return pieces
end

local function load_into(replicas, handle, pieces, index, name)
  local ok, message = handle:restore(pieces)
  if not ok then
    replicas.fail("snapshot", name .. " fails: " .. message, index)
  end
  local failure = replicas.runner:failure_of(handle)
  if failure then
    failure.index = index
    error(failure, 0)
  end
end

local function go_on(replicas, handle, pieces, middle, name)
  load_into(replicas, handle, pieces, middle, name)
  replicas:check_state(handle, middle, name, "snapshot")
  for index = middle + 1, #replicas.log do
    replicas:apply(handle, index, index, name, "snapshot")
    replicas:check_state(handle, index, name, "snapshot")
  end
end

local function steps_of(handle, entry)
  local before = handle:status().steps
  handle:apply { entry }
  return handle:status().steps - before
end

-- This finds a cache wherever it is, also in a field that snapshot() omits.
local function compare_steps(replicas, pieces, middle)
  local original, restored = replicas:open(middle), replicas:open(0)
  assert(restored:restore(pieces))
  for index = middle + 1, #replicas.log do
    local entry = replicas.log[index]
    local warm, cold = steps_of(original, entry), steps_of(restored, entry)
    if warm ~= cold then
      replicas.runner:note { { kind = "cache", key = "cache", count = 0,
        index = index, call = explain.command(entry.command),
        text = ("a command"
          .. " takes %.0f steps, but %.0f after a restart; keep caches in the"
          .. " state that snapshots have"):format(warm, cold) } }
      break
    end
  end
end

-- Runs a query and encodes the answer for comparison. All errors compare equal.
local function answer_to(handle, step)
  local status, value = handle:query(step.value, { client = step.caller })
  return status == "ok" and select(2, core.encode(value))
end

-- Without a sandbox, an answer may vary between members, for example with the
-- order of pairs. So it counts only if instances that were not restored agree.
local function is_steady(replicas, index, step, answer)
  for _ = 1, replicas.runner.options.sandbox and 0 or 12 do
    local is_equal = answer_to(replicas:open(index), step) == answer
    table.remove(replicas.handles):close()
    if not is_equal then
      return false
    end
  end
  return true
end

-- Returns a failure if a restore after the entry 'index' changes an answer.
local function ask_restored(replicas, index)
  replicas:close()
  local original, restored = replicas:open(index), replicas:open(0)
  load_into(replicas, restored, take_snapshot(replicas, index), index,
    "a restored machine")
  for _, step in ipairs(replicas.runner.steps) do
    if step.verb == "query" or step.verb == "probe" then
      local answer = answer_to(original, step)
      if answer_to(restored, step) ~= answer
         and is_steady(replicas, index, step, answer) then
        return { kind = "diverges", key = "diverges", index = index,
          text = "a restored machine answers the query "
            .. explain.show(step.value) .. " differently"
            .. explain.states(restored, original, "snapshot") }
      end
    end
  end
end

-- This finds state that snapshot() omits, and that no command's result reveals.
local function compare_queries(replicas, middle)
  local good, failure = 0, ask_restored(replicas, middle)
  if not failure then
    good, failure = middle, ask_restored(replicas, #replicas.log)
  end
  if not failure then
    return
  end
  while failure.index - good > 1 do -- bisects to the first entry that differs
    local index = math.floor((good + failure.index) / 2)
    local earlier = ask_restored(replicas, index)
    if earlier then
      failure = earlier
    else
      good = index
    end
  end
  error(failure, 0)
end

--- Restores a snapshot into a new instance, and into a used one.
---@param replicas raft.fuzz.Replicas after its test
---@return boolean has_snapshots
function restore.test(replicas)
  local middle = math.ceil(#replicas.log / 2)
  local pieces = take_snapshot(replicas, middle)
  if not pieces then
    return false
  end
  local new = replicas:open(0, true)
  new:watch()
  go_on(replicas, new, pieces, middle, "a restored machine")
  go_on(replicas, replicas:open(math.floor(middle / 2) + 1, true), pieces,
    middle, "a used machine, restored,")
  if new:status().steps then
    compare_steps(replicas, pieces, middle)
  end
  compare_queries(replicas, middle)
  return true
end

return restore
