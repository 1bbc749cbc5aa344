-- SPDX-License-Identifier: MIT
--
-- changes.lua - finds the entries that change the value at a path.
--
-- After each entry that reaches the machine, the value is encoded and compared
-- with the previous one. So an entry costs the size of that value, and not that
-- of the state. If the changes are cut anyway, large maps are not copied
-- (large.lua).

local core = require "raft.core"
local large = require "raft.internal.member.state.large"
local private = require "raft.machine.private"
local replay = require "raft.internal.member.state.replay"
local shown = require "raft.internal.member.state.shown"
local time = require "raft.internal.member.state.time"
local version = require "raft.internal.member.upgrade.version"

local changes = {}

local SHOWN_KEYS = 20 -- a larger table shows only the keys that differ

---@class raft.state.Change
---@field index integer the index of the entry
---@field time string its time, as text
---@field time_us integer its time, in microseconds since 1970
---@field kind "command"|"tick"|"upgrade" the kind of entry
---@field command any the command, if the entry is one
---@field client string? the name in the client's certificate
---@field session integer? the client's session
---@field error any? what the machine has raised or refused with
---@field version integer? the number of the version that an upgrade has begun
---@field before any the old value, or nil if the path did not exist
---@field after any the new value, or nil if the path exists no more
---@field committed boolean false: the entry is not known to be committed

---@return raft.state.Change
local function describe(run, entry, result, client)
  local change = { index = entry.index, time = time.text(entry.time),
    time_us = entry.time, kind = entry.kind, client = client,
    committed = entry.index <= run.source.committed }
  if not result then
    change.kind, change.version = "upgrade", run.replayer.stored.number
  elseif entry.kind == "command" then
    change.command = replay.value_of { bytes = entry.payload }
    change.session = entry.session ~= 0 and entry.session or nil
  end
  if result and result.status ~= "ok" then
    change.error = result.value
  end
  return change
end

-- Gives the values of a change their shown form.
---@return integer cut how many tables were cut
local function show(change, before, after, all)
  local hidden = large.fill(core, change, before.large, after.large)
  local old, new, cuts, limit = change.before, change.after, {}, nil
  if not all then
    limit = SHOWN_KEYS
  end
  change.command, cuts[1] = shown.of(core, change.command, { limit = limit })
  change.before, cuts[2] = shown.of(core, old, { limit = limit, other = new,
    is_shown = before.is_shown, hidden = hidden })
  change.after, cuts[3] = shown.of(core, new, { limit = limit, other = old,
    is_shown = after.is_shown, hidden = hidden })
  return cuts[1] + cuts[2] + cuts[3]
end

--- Applies the entries up to 'last', and calls 'fn' for each change.
---@param run raft.state.Replay
---@param o raft.state.Options checked
---@param steps raft.state.Step[]
---@param last integer
---@param fn fun(change: raft.state.Change)
---@return integer count of the changes
---@return integer cut how many tables were cut
function changes.each(run, o, steps, last, fn)
  local follows = o.shown and o.shown ~= "all"
  local query = version.encode { steps = steps, fields = o.fields,
    follows = follows }
  local stable = query
  if not steps[1] or steps[1][1] == private.FIELD then
    stable = version.encode { steps = steps, fields = o.fields,
      follows = follows, is_stable = true }
  end
  local before, stored = replay.look(run, query), run.replayer.stored
  local compared, count, cut = replay.look(run, stable).bytes, 0, 0
  replay.advance(run, last, function(entry, result, client)
    if not result and run.replayer.stored == stored then
      return
    end
    stored = run.replayer.stored
    local after = replay.look(run, stable)
    if after.bytes ~= compared then
      compared, count = after.bytes, count + 1
      if stable ~= query then
        local maps = after.large -- a second look finds no differences
        after = replay.look(run, query)
        after.large = maps
      end
      local change = describe(run, entry, result, client)
      change.before = replay.value_of(before)
      change.after = replay.value_of(after)
      if o.shown then
        cut = cut + show(change, before, after, o.shown == "all")
      end
      before = after
      fn(change)
    end
    if o.on_progress then
      o.on_progress(entry.index, last)
    end
  end)
  return count, cut
end

return changes
