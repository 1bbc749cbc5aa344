-- SPDX-License-Identifier: MIT
--
-- faults.lua - the functions of raft.nemesis that each inject one kind of
-- fault.
--
-- Each takes a table of options and returns a nemesis. Two options are common:
-- 'every', the time between the starts of two faults ("1s"), and 'lasts', how
-- long the fault lasts ("500ms"). Both may be a range, { "100ms", "2s" }.
-- 'target' is "leader", "follower", "random", the id of a member, or "any" (the
-- leader half of the time, and otherwise a random member).

local kinds = require "raft.internal.harness.nemesis.kinds"
local single = require("raft.internal.harness.nemesis.single").new
local trigger = require "raft.internal.harness.nemesis.trigger"

---@class raft.nemesis
local nemesis = {}

---@class FaultOptions
---@field target Targets? "leader", "follower", "random", a member's id, or
--- [names](docs/reference/chaos.md#targets).
--- "any" picks the leader half of the time; default: "any"
---@field every string|string[]|nil the time between the starts of two faults;
--- default: "1s"
---@field lasts string|string[]|nil how long the fault lasts; default: "500ms"
---@field on string? a Lua pattern. The fault waits until a target [prints such
--- a line](docs/reference/nemeses.md#faults-at-a-log-line), and strikes that
--- process

--- Counts the faults with the option 'on' that have struck in a run.
---@param cluster Cluster
---@return integer
function nemesis.strikes(cluster)
  return (trigger.count(cluster))
end

-- The parentheses around the returned calls below prevent tail calls, which
-- would make errors point to the wrong caller.

---@alias PartitionKind "halves"|"majority"|"isolate"|"one_way"|"bridge"
---| "ring"
---| "deaf"
---| "random"

---@class PartitionOptions: FaultOptions
---@field kind PartitionKind? "halves", "majority", "isolate", "one_way",
--- "bridge", "ring", "deaf" or "random"; default: "halves"
---@field from Targets? cuts only [the links](docs/reference/chaos.md#targets)
--- between the target and these processes

--- Cuts links, in [one of several
--- shapes](docs/reference/nemeses.md#partitions).
---@param options PartitionOptions?
---@return Nemesis
function nemesis.partition(options)
  return (single(kinds.partition, options, 1))
end

---@class ResetOptions: FaultOptions
---@field kind "member"|"clients"? "member" resets the connection between the
--- target and another member. "clients" resets all client connections of the
--- target; default: "member"
---@field to Targets? resets the connections to all these processes

--- Closes a connection. It is opened again at once.
---@param options ResetOptions?
---@return Nemesis
function nemesis.reset(options)
  return (single(kinds.reset, options, 1))
end

---@alias NetworkKind "loss"|"duplicate"|"reorder"|"corrupt"|"delay"|"latency"
---| "tail"
---| "bandwidth"

---@class NetworkOptions: FaultOptions
---@field kind NetworkKind? one of these kinds; default: "loss"
---@field amount string? a share of the messages, a duration or a size; default:
--- depends on 'kind'

--- Disturbs the messages on all links. These are the kinds, each with its
--- default 'amount':
---
--- - "loss" drops "5%" of the messages.
--- - "duplicate" delivers "5%" twice.
--- - "reorder" lets later messages overtake "10%".
--- - "corrupt" flips bits in "1%".
--- - "delay" delays each message by a random time of up to "50ms".
--- - "latency" delays each message by "200ms".
--- - "tail" delays "2%" much longer, but keeps their order.
--- - "bandwidth" allows "64KiB" per second. It needs namespaces.
---@param options NetworkOptions?
---@return Nemesis
function nemesis.network(options)
  return (single(kinds.network, options, 1))
end

---@class SlowLinkOptions: FaultOptions
---@field by string? how much longer each message takes; default: "100ms"
---@field to Targets? delays the messages to all these processes

--- Delays all messages from the target to one other member.
---@param options SlowLinkOptions?
---@return Nemesis
function nemesis.slow_link(options)
  return (single(kinds.slow_link, options, 1))
end

--- Calls cluster:kill, and later restarts the member.
---@param options FaultOptions?
---@return Nemesis
function nemesis.kill(options)
  return (single(kinds.kill, options, 1))
end

--- Calls cluster:crash, and later restarts the member.
---@param options FaultOptions?
---@return Nemesis
function nemesis.crash(options)
  return (single(kinds.crash, options, 1))
end

--- Calls cluster:lose_names, and later restarts the member.
---@param options FaultOptions?
---@return Nemesis
function nemesis.lose_names(options)
  return (single(kinds.lose_names, options, 1))
end

--- Calls cluster:crash for all running members at once, and later restarts
--- them.
---@param options FaultOptions?
---@return Nemesis
function nemesis.crash_all(options)
  return (single(kinds.crash_all, options, 1))
end

--- Calls cluster:pause, and later resumes the member.
---@param options FaultOptions?
---@return Nemesis
function nemesis.pause(options)
  return (single(kinds.pause, options, 1))
end

---@class ClockOptions: FaultOptions
---@field kind "jump"|"skew"|"strobe"|"drift"? "jump" (once), "skew" (until the
--- fault ends), "strobe" (back and forth) or "drift". "drift" changes the speed
--- of the monotonic clock by up to 5%, which is more than a lock allows for;
--- default: "jump"
---@field by string? how far the clock is moved at most; default: "2s"

--- Injects a clock fault into a member.
---@param options ClockOptions?
---@return Nemesis
function nemesis.clock(options)
  return (single(kinds.clock, options, 1))
end

---@class DiskOptions: FaultOptions
---@field kind "slow"|"full"|"fail_sync"|"rot"? "slow", "full", "fail_sync" or
--- "rot". After "fail_sync", the member stops. "rot" is cluster:rot; default:
--- "slow"
---@field by string? for the kind "slow", how much longer each sync takes;
--- default: "100ms"
---@field left string? for the kind "full", how much space is left; default:
--- "4KiB"
---@field files string? for the kind "rot" with a driver, a pattern such as
--- "*.log" for the files that may be damaged
---@field truncate boolean? for the kind "rot" with a driver: cuts a file off
--- instead of changing a byte; default: false

--- Makes the disk of a member slow, full or faulty.
---@param options DiskOptions?
---@return Nemesis
function nemesis.disk(options)
  return (single(kinds.disk, options, 1))
end

--- Calls cluster:wipe, once in a run, and later restarts the member.
---@param options FaultOptions?
---@return Nemesis
function nemesis.wipe(options)
  return (single(kinds.wipe, options, 1))
end

--- Calls cluster:set_back, and restarts the member. The member must then stop
--- with rolled_back, so it needs working links. The scenario needs `sim_options
--- = { set_back = 1 }`.
---@param options FaultOptions?
---@return Nemesis
function nemesis.set_back(options)
  return (single(kinds.set_back, options, 1))
end

---@class MembershipOptions: FaultOptions
---@field kind "vote"|"replace"? with "vote", a voter is a learner for a while.
--- With "replace", a spare replaces a member. `sim_options = { spares = 2 }`
--- provides two spares; default: "vote"

--- Changes the members of the cluster.
---@param options MembershipOptions?
---@return Nemesis
function nemesis.membership(options)
  return (single(kinds.membership, options, 1))
end

---@class TransferFaultOptions: FaultOptions
---@field target string|integer|nil the next leader, named as in other faults;
--- default: "follower"

--- Asks the leader to transfer its leadership to the target.
---@param options TransferFaultOptions?
---@return Nemesis
function nemesis.transfer(options)
  return (single(kinds.transfer, options, 1))
end

--- Makes the target take a snapshot. That shortens its log, so that it sends
--- the snapshot to followers that lag. If the machine has no snapshots, leave
--- this fault out of raft.nemesis.everything.
---@param options FaultOptions?
---@return Nemesis
function nemesis.snapshot(options)
  return (single(kinds.snapshot, options, 1))
end

---@class ActionOptions: FaultOptions
---@field name string a key of the driver's table 'actions'

--- Runs [an action of the driver](docs/reference/drivers.md#actions) on the
--- target. The fault lasts until the action ends, whatever 'lasts' says.
---@param options ActionOptions
---@return Nemesis
function nemesis.action(options)
  return (single(kinds.action, options, 1))
end

---@class CustomFaultOptions: FaultOptions
---@field name string the name of the fault in reports
---@field act fun(cluster: Cluster, id: integer) causes the fault on the target.
--- It may sleep, and is stopped when the workload ends.
---@field heal fun(cluster: Cluster, id: integer)? ends the fault after the time
--- 'lasts', or when the workload ends. Without it, 'act' must end the fault.

--- Makes a nemesis from [your own functions](docs/scenarios.md#your-own-fault).
---@param options CustomFaultOptions
---@return Nemesis
function nemesis.custom(options)
  local made = single(kinds.custom, options, 1)
  if options.lasts and not options.heal then
    error("nemesis.custom: option lasts: expected the option heal too, which"
      .. " ends the fault after that time", 2)
  end
  return made
end

return nemesis
