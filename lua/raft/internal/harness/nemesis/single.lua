-- SPDX-License-Identifier: MIT
--
-- single.lua - the nemesis of one kind of fault: it begins the fault when that
-- is due, records it, and ends it.

local active_faults = require "raft.internal.harness.nemesis.active"
local cycle = require "raft.internal.harness.nemesis.cycle"
local kinds = require "raft.internal.harness.nemesis.kinds"
local needs = require "raft.internal.harness.nemesis.needs"
local options = require "raft.internal.support.options"
local parallel = require "raft.internal.harness.nemesis.parallel"
local targets = require "raft.internal.harness.nemesis.targets"
local trigger = require "raft.internal.harness.nemesis.trigger"
local unused = require "raft.internal.harness.nemesis.unused"

local single = {}

-- The faults that can hit an application.
local TAKES_NAMES = { kill = true, pause = true, partition = true,
                      reset = true, slow_link = true, custom = true }

-- A crash hits an application only if its target names one.
local function takes_names(kind, o)
  return TAKES_NAMES[kind] or kind == "crash" and targets.is_named(o.target)
end

local function check_targets(where, kind, o, level)
  local name, message = "target", targets.check(o.target, takes_names(kind, o))
  if o.from ~= nil and not message then
    name, message = "from", targets.check_names(o.from)
  end
  if o.to ~= nil and not message then
    name, message = "to", targets.check_names(o.to)
  end
  if message then
    error(("%s: option %s: %s"):format(where, name, message), level + 2)
  end
end

-- Injects a fault and ends it. Describes it in 'record', for a schedule.
local function inflict(cluster, kind, o, record)
  local active = active_faults.of(cluster)
  local fault = parallel.begin_in_turn(cluster, kind, o)
  active.struck[o] = active.struck[o] or false
  active:note_action(cluster)
  if not fault then
    return -- there is no target for this fault now
  end
  record.name = not fault.is_void and (fault.name or kind.name) or nil
  active.struck[o] = active.struck[o] or not fault.is_void
  record.targets = fault.targets[1] and fault.targets
  record.leader = record.targets and record.leader
  if o.trigger and record.name then
    trigger.begin(cluster, o.trigger)
  end
  local band = fault.is_void and {}
    or active:open(cluster, fault.name or kind.name, fault.targets)
  band.from = fault.from or band.from
  for _, link in ipairs(fault.links or {}) do
    active_faults.note_link(cluster, band, link)
  end
  if fault.is_momentary then
    band.to = band.from
    return
  end
  local held = fault.what and (fault.held or fault.targets) or {}
  for _, id in ipairs(held) do
    active:hold(fault.what, id, o)
  end
  local length = cycle.draw(cluster, o.lasts)
  if fault.hold then
    fault.hold(length)
  else
    cycle.sleep(cluster, length)
  end
  for _, id in ipairs(held) do
    active:release(fault.what, id)
  end
  band.to = cluster:now()
  if not fault.finish then -- no call tells a replay when it has ended
    record.took = ("%.0fms"):format((band.to - band.from) / 1000)
  end
  if cluster:is_running() then -- after the run, heal_all ends all faults
    active:note_action(cluster)
    if fault.finish then
      fault.finish()
    end
  end
end

-- Real processes keep a journal of the faults (nemesis/journal.lua).
local function inflict_recorded(cluster, kind, o, record)
  local handle = cluster.handle
  record.open = true
  if handle.journal:follows() and type(o.target) == "string"
     and handle:knows_leader() and not handle:shard_roles() then
    record.leader = cluster:leader() or 0
    if not cluster:is_running() then
      return -- the election has outlasted the workload
    end
  end
  handle.journal:enter(record)
  inflict(cluster, kind, o, record)
  handle.journal:enter(nil)
  record.open = not cluster:is_running() or nil
end

-- Waits for the line 'o.on', and injects the fault into the process that has
-- printed it. If another fault holds that process, waits for the next line.
local function strike(cluster, kind, o, ends)
  local awaited = trigger.of(cluster, o, o.on)
  if awaited.struck_at then
    cycle.sleep(cluster,
      awaited.struck_at + cycle.draw(cluster, o.every) - cluster:now())
  end
  repeat
    local since = cluster:now()
    local id = trigger.await(cluster, awaited, o.target, ends)
    if not id then
      return
    end
    local record = { on = o.on, target = o.target, printer = id,
      waited = ("%.0fms"):format((cluster:now() - since) / 1000) }
    local aimed = setmetatable({ target = id, trigger = awaited },
      { __index = o })
    if id > cluster.member_count and not takes_names(kind.name, o) then
      aimed.target, record.printer = nil, nil -- it hits the store instead
    end
    inflict_recorded(cluster, kind, aimed, record)
  until record.name
  active_faults.of(cluster).struck[o] = true
  awaited.ended = awaited.ended + 1
end

--- Checks the options of a fault, and makes its nemesis.
---@param kind table from nemesis/kinds.lua
---@param opts table?
---@param level integer stack level at which to report an error
---@return Nemesis
function single.new(kind, opts, level)
  local where = "nemesis." .. kind.name
  local o = options.check(where, opts, kind.schema, level + 1)
  check_targets(where, kind.name, o, level + 1)
  -- Lua reports a malformed pattern only if a match gets as far as the mistake.
  local is_pattern, message = pcall(string.match, o.on or "", o.on or "")
  if not is_pattern then
    error(("%s: option on: %s"):format(where, message), level + 2)
  end
  o.lasts = cycle.read_time(where, "option lasts", o.lasts, level + 1)
  o.every = cycle.read_time(where, "option every", o.every, level + 1)
  local variant = o.name or o.kind
  return cycle.new {
    label = variant and ('%s "%s"'):format(where, variant) or where, fault = o,
    pause = o.on and { 0, 0 } or o.every, -- the first line may come at once
    custom = kind == kinds.custom and o or nil,
    has_trigger = o.on ~= nil,
    unused = unused.find(kind.name, o.kind, opts or {}),
    prepare = function (cluster)
      active_faults.of(cluster):check_names(cluster, o)
      if o.on and not needs.lack(kind.name, o, cluster, true) then
        trigger.of(cluster, o, o.on)
      end
    end,
    act = function (cluster, ends)
      active_faults.of(cluster):check_names(cluster, o)
      if needs.lack_now(kind.name, o, cluster) then
        return
      elseif o.on then
        strike(cluster, kind, o, ends)
      else
        inflict_recorded(cluster, kind, o, {})
      end
    end,
    lack = function (cluster, is_mixed)
      if cluster.ids then -- see needs.stand_in
        active_faults.of(cluster):check_names(cluster, o)
      end
      local lack = needs.lack(kind.name, o, cluster, is_mixed)
      return lack and lack.text
    end,
  }
end

for _, kind in pairs(kinds) do
  if type(kind) == "table" then
    kind.schema.every = { "any", default = "1s" }
    kind.schema.on = { "string" }
    kind.schema.lasts = { "any", default = "500ms" }
  end
end

return single
