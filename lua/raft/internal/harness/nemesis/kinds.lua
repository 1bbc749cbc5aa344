-- SPDX-License-Identifier: MIT
--
-- kinds.lua - defines how each kind of fault begins and ends.
--
-- nemesis.lua decides when a fault begins and how long it lasts. A fault uses
-- only the methods of a cluster, so it is the same in the simulator and on
-- real processes.
--
-- Each kind has a function begin(cluster, active, options), where 'active' is
-- the cluster's registry of faults (nemesis/active.lua). The function returns
-- nil if there is no target for the fault now; otherwise it returns a Fault.

local action = require "raft.internal.harness.nemesis.action"
local custom = require "raft.internal.harness.nemesis.custom"
local members = require "raft.internal.harness.nemesis.members"
local partition = require "raft.internal.harness.nemesis.partition"
local processes = require "raft.internal.harness.nemesis.processes"
local cycle = require "raft.internal.harness.nemesis.cycle"
local targets = require "raft.internal.harness.nemesis.targets"

local kinds = {}

---@class Fault a fault that has begun
---@field targets integer[] the members that it concerns
---@field name string? shown in reports; default: the kind
---@field what string? the resource that the fault affects, such as "disk"
---@field held any[]? the members whose resource 'what' no other fault may touch
--- meanwhile (see ActiveFaults:hold); default: the targets
---@field links Ends[][]? the two ends of each link that it hits
---@field from integer? when it began; default: when its function has returned
---@field is_momentary boolean? true: the fault is over at once
---@field is_void boolean? true: it changes nothing, so it is not reported
---@field finish function? ends the fault
---@field hold fun(length: integer)? runs while the fault is active, instead of
--- the default sleep of 'length' microseconds

local TARGET = { "any", default = "any" }

local function text_of(us)
  return ("%.0fus"):format(us)
end

local function add(name, schema, begin)
  schema.target = schema.target or TARGET
  kinds[name] = { name = name, schema = schema, begin = begin }
end

-- Starts a member whose process ended because of a fault, unless another fault
-- keeps it down.
local function start_again(cluster, active, id)
  if not active:is_held("process", id) then
    cluster:restart(id)
  end
end

local function draw_from(cluster)
  return function (n)
    return cluster:random(n)
  end
end

-- ---- network ---------------------------------------------------------------

add("partition", {
  kind = { "one_of", words = partition.KINDS, default = "halves" },
  from = { "any" },
}, function (cluster, active, o)
  local member = active:pick(cluster, o.target, "nothing")
  if not member then
    return nil
  end
  local present = {}
  for _, id in ipairs(cluster:members()) do
    if cluster.handle:takes_part(id) then
      table.insert(present, id)
    end
  end
  local kind = o.kind
  local cuts
  if o.from or member > #cluster:members() then
    cuts, kind = partition.between(kind, member,
      targets.peers(cluster, member, o.from))
  else
    cuts = partition.cuts(kind, present, draw_from(cluster), member)
  end
  for _, pair in ipairs(cuts) do
    cluster:cut(pair[1], pair[2])
  end
  return {
    targets = { member }, name = "partition " .. kind, is_void = not cuts[1],
    links = cuts,
    finish = function ()
      for _, pair in ipairs(cuts) do
        cluster:mend(pair[1], pair[2])
      end
    end,
  }
end)

add("reset", {
  kind = { "one_of", words = { "member", "clients" }, default = "member" },
  to = { "any" },
}, function (cluster, active, o)
  local from = active:pick(cluster, o.target, "nothing")
  if not from then
    return nil
  elseif o.kind == "clients" then
    cluster:reset("clients", from)
    return { targets = { from }, is_momentary = true,
             name = "reset clients" }
  end
  local to, concerned = targets.far_end(cluster, from, o.to)
  if not to then
    return nil
  end
  cluster:reset(from, to)
  return { targets = concerned, is_momentary = true, links = { { from, to } } }
end)

-- For each kind of network fault, names the option of cluster:network that
-- causes it, and the value that the fault uses by default.
local NETWORKS = {
  loss = { "loss", "5%" }, duplicate = { "duplicate", "5%" },
  reorder = { "reorder", "10%" }, corrupt = { "corrupt", "1%" },
  delay = { "delay", "50ms" }, tail = { "tail", "2%" },
  latency = { "delay", "200ms" }, bandwidth = { "bandwidth", "64KiB" },
}

-- Each network option has a single value for the whole cluster, so only one
-- fault at a time may set it.
add("network", {
  kind = { "one_of", default = "loss",
           words = { "loss", "duplicate", "reorder", "corrupt", "delay",
                     "tail", "latency", "bandwidth" } },
  amount = { "string" },
}, function (cluster, active, o)
  local option, usual = NETWORKS[o.kind][1], NETWORKS[o.kind][2]
  local amount = o.amount or usual
  if active:is_held("network", option) then
    return nil
  end
  cluster:network {
    [option] = o.kind == "delay" and { "1us", amount } or amount,
  }
  return {
    targets = {}, held = { option }, what = "network",
    name = "network " .. o.kind,
    finish = function ()
      cluster:network { [option] = false }
    end,
  }
end)

add("slow_link", {
  by = { "duration", default = "100ms", min = 1 }, to = { "any" },
}, function (cluster, active, o)
  local from = active:pick(cluster, o.target, "link")
  if not from then
    return nil
  end
  local to, concerned = targets.far_end(cluster, from, o.to)
  if not to then
    return nil
  end
  cluster:slow_link(from, to, text_of(o.by))
  return {
    targets = concerned, held = { from }, what = "link",
    links = { { from, to } },
    finish = function ()
      cluster:slow_link(from, to, false)
    end,
  }
end)

-- ---- processes -------------------------------------------------------------

add("kill", {}, processes.death "kill")
add("crash", {}, processes.death "crash")
add("lose_names", {}, processes.death "lose_names")
add("crash_all", {}, processes.crash_all)
add("pause", {}, processes.pause)

-- ---- clocks ----------------------------------------------------------------

local function signed(cluster, us)
  return (cluster:random(2) == 1 and "-" or "") .. text_of(us)
end

local STROBE_US = 20 * 1000 -- interval between two jumps of the clock

local function strobe(cluster, id, by)
  return function (length)
    local ends, sign = cluster:now() + length, ""
    while cluster:now() < ends and cluster:is_running() do
      cluster:clock(id, { jump = sign .. by })
      sign = sign == "" and "-" or ""
      -- On real processes, the clock keeps running and may now be past 'ends'.
      local left = math.max(ends - cluster:now(), 1)
      cluster:sleep(text_of(math.min(STROBE_US, left)))
    end
    if sign == "-" then
      cluster:clock(id, { jump = "-" .. by })
    end
  end
end

add("clock", {
  kind = { "one_of", words = { "skew", "jump", "strobe", "drift" },
           default = "jump" },
  by = { "duration", default = "2s", min = 1 },
}, function (cluster, active, o)
  local id = active:pick(cluster, o.target, "clock")
  if not id then
    return nil
  end
  local by = cycle.draw(cluster, { 1, o.by })
  local fault = { targets = { id }, what = "clock",
                  name = "clock " .. o.kind, finish = function () end }
  if o.kind == "jump" then
    cluster:clock(id, { jump = signed(cluster, by) })
    fault.is_momentary = true
  elseif o.kind == "skew" then
    cluster:clock(id, { skew = signed(cluster, by) })
    fault.finish = function ()
      cluster:clock(id, { skew = "0s" })
    end
  elseif o.kind == "drift" then
    cluster:clock(id, { drift = ("%d%%"):format(cluster:random(11) - 6) })
    fault.finish = function ()
      cluster:clock(id, { drift = false })
    end
  else
    fault.hold = strobe(cluster, id, text_of(by))
  end
  return fault
end)

-- ---- disks -----------------------------------------------------------------

local disks = {}

function disks.slow(cluster, id, o)
  cluster:disk(id, { slow = text_of(o.by) })
  return "disk", function ()
    cluster:disk(id, { slow = false })
  end
end

-- A full or failing disk may stop the member, so the member is restarted when
-- the fault ends.
function disks.full(cluster, id, o, active)
  cluster:disk(id, { full = o.left })
  return "disk", function ()
    cluster:disk(id, { full = false })
    start_again(cluster, active, id)
  end
end

function disks.fail_sync(cluster, id, _, active)
  cluster:disk(id, { fail = cluster:random(8) })
  return "disk", function ()
    cluster:disk(id, { fail = false })
    start_again(cluster, active, id)
  end
end

-- Wipes, damages or rolls back the disk of a member, with the cluster method
-- 'verb'. Returns the affected resource and a function that ends the fault, or
-- nil if the cluster might not survive the loss. At most one disk is wiped in a
-- run: members detect a wiped peer by its changed incarnation, and two wiped
-- members would each have forgotten the other's old incarnation.
local function lose(cluster, active, id, verb, ...)
  if not active:may_lose(cluster, id) or active:is_held("process", id)
     or verb == "wipe" and not active:take("wipe", 1) then
    return nil
  elseif not cluster[verb](cluster, id, ...) then
    if verb == "wipe" then
      active:give_back "wipe"
    end
    cluster:restart(id) -- even a refused fault may have stopped the member
    return nil
  end
  active:lose(id)
  return "process", function ()
    cluster:restart(id)
  end
end

function disks.rot(cluster, id, o, active)
  if o.files or o.truncate then
    return lose(cluster, active, id, "rot",
      { files = o.files, truncate = o.truncate })
  end
  return lose(cluster, active, id, "rot")
end

add("disk", {
  kind = { "one_of", words = { "slow", "full", "fail_sync", "rot" },
           default = "slow" },
  by = { "duration", default = "100ms", min = 1 },
  left = { "size", default = "4KiB" },
  files = { "string" }, truncate = { "boolean" },
}, function (cluster, active, o)
  local id = active:pick(cluster, o.target, "disk")
  if not id or (o.kind ~= "slow" and active:is_held("process", id)) then
    return nil
  end
  local what, finish = disks[o.kind](cluster, id, o, active)
  return what and { targets = { id }, what = what, finish = finish,
                    name = "disk " .. o.kind }
end)

add("wipe", {}, function (cluster, active, o)
  local id = active:pick(cluster, o.target, "process")
  local what, finish
  if id then
    what, finish = lose(cluster, active, id, "wipe")
  end
  return what and { targets = { id }, what = what, finish = finish }
end)

-- Replaces a member's directory by an older copy. The member is expected to
-- detect that and to stop itself during this fault. It can do so only if it
-- reaches a peer that has seen its newer log.
add("set_back", {}, function (cluster, active, o)
  local id = active:pick(cluster, o.target, "process")
  if not id or not lose(cluster, active, id, "set_back") then
    return nil
  end
  cluster:restart(id)
  return {
    targets = { id }, what = "process",
    hold = function (length)
      cycle.sleep(cluster, length)
      cluster:wait_until(function ()
        return cluster:status(id).code == "rolled_back"
      end, "30s")
    end,
    finish = function ()
      if cluster:undo_set_back(id) then
        active:regain(id)
        cluster:restart(id)
      end
    end,
  }
end)

-- ---- membership ------------------------------------------------------------

add("membership", {
  kind = { "one_of", words = members.KINDS, default = "vote" },
}, members.begin)

add("transfer", { target = { "any", default = "follower" } },
function (cluster, active, o)
  local id = active:pick(cluster, o.target, "process")
  if not id then
    return nil
  end
  local _, unsent = cluster:inject(nil, "transfer", id)
  return not unsent and { targets = { id }, is_momentary = true } or nil
end)

-- ---- snapshots -------------------------------------------------------------

add("snapshot", {}, function (cluster, active, o)
  local id = active:pick(cluster, o.target, "process")
  if not id then
    return nil
  end
  local _, unsent = cluster:inject(nil, "snapshot", id)
  return not unsent and { targets = { id }, is_momentary = true } or nil
end)

-- ---- what users define -----------------------------------------------------

local NAME = { "string", required = true }

add("action", { name = NAME }, action.inject)

add("custom", {
  name = NAME, act = { "function", required = true }, heal = { "function" },
}, custom.inject)

return kinds
