-- SPDX-License-Identifier: MIT
--
-- restores.lua - warns of a state that no snapshot can hold, of one that a
-- restore would change (bindings/machine/links/change.c), and of a command that
-- changes a constant through the state, unless snapshots keep such changes.
--
-- A large state is examined after some entries only, so the command that a
-- warning names may then be a later one than the cause. Unlike other checks,
-- this one may call a machine's own snapshot(), as members do at any entry.

local walk = require "raft.machine.links.walk"

local restores = {}

local format, gsub, match = string.format, string.gsub, string.match

local FIRST_STEPS = 200000 -- a few milliseconds
local STEPS_PER_ENTRY = 1000

-- The state stays so, and the next member to watch an entry finds it again.
local function warn(watcher, kind, subject, text)
  watcher:warn { kind = kind, subject = subject, text = text, is_once = true,
    is_anywhere = true }
end

-- ---- constants --------------------------------------------------------------

-- Returns a copy of each constant of a service, and the number of their pairs.
local function copy_constants(watcher, names)
  local copies, count = {}, 0
  for constant in watcher.host.next, names do
    local copy = {}
    copies[constant] = { pairs = copy, meta = debug.getmetatable(constant) }
    for key, value in watcher.host.next, constant do
      copy[key], count = value, count + 1
    end
  end
  return copies, count
end

local function has_pairs_of(watcher, t, other)
  for key, value in watcher.host.next, other do
    local own = rawget(t, key)
    local are_nans = not (rawequal(own, own) or rawequal(value, value))
    if not (rawequal(own, value) or are_nans) then
      return false
    end
  end
  return true
end

-- A table that changes outside of the state may be a harmless cache. Either
-- kind is then watched no longer.
local function check_constants(watcher, instance, names, copies)
  local changed = {}
  for constant, copy in watcher.host.next, copies do
    if not (has_pairs_of(watcher, constant, copy.pairs)
            and has_pairs_of(watcher, copy.pairs, constant)
            and rawequal(debug.getmetatable(constant), copy.meta)) then
      changed[constant], copies[constant] = true, nil
    end
  end
  if not watcher.host.next(changed) then
    return
  end
  walk.tables(instance, function(place, first)
    if changed[place.value] and not first then
      local name = names[place.value]
      warn(watcher, "constant_changed", name, format("%s is the constant %s,"
        .. " and has been changed; a restart or an upgrade may reset %s, so"
        .. " store a copy of it", walk.path(walk.keys_to(place)), name, name))
    end
  end)
end

-- ---- the check --------------------------------------------------------------

---@param watcher raft.watcher.Watcher
---@param first table the instance
---@return table check
function restores.new(watcher, first)
  local check, steps, is_unstorable = {}, FIRST_STEPS, false
  local links = debug.getregistry()["raft.links"]
  local names = {}
  if links and not (links.whole and links.whole.keeps_all) then
    names = links.constant_names
  end
  local copies, pair_count = copy_constants(watcher, names)

  local function examine(instance)
    steps = steps + STEPS_PER_ENTRY
    if steps < 0 or is_unstorable then
      return
    end
    local ok, taken, why, change, has_names, has_hole
      = pcall(watcher.host.examine, instance)
    if not ok then
      return -- snapshot() has raised an error, which a snapshot will report
    end
    steps, watcher.has_hole = steps - taken, has_hole
    if has_names then
      steps = steps - pair_count
      check_constants(watcher, instance, names, copies)
    end
    if why then
      is_unstorable = true
      warn(watcher, "unstorable", match(why, "[^:]*$"),
        "no snapshot can be taken: " .. gsub(why, "^value", "state")
          .. "; see docs/reference/services.md#what-a-state-can-hold")
    elseif change then
      warn(watcher, "restore_changes", match(change, "%S+ %S+$"),
        "a restore would change the state: " .. change)
    end
  end

  function check.after(instance, call)
    if call.kind ~= "query" then
      examine(instance)
    end
  end
  check.replaced = examine
  examine(first)
  return check
end

return restores
