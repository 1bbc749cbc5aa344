-- SPDX-License-Identifier: MIT
--
-- everything.lua - the faults that nemesis.everything mixes, and their weights.

local cycle = require "raft.internal.harness.nemesis.cycle"
local nemesis = require "raft.internal.harness.nemesis.faults"
local tables = require "raft.internal.support.tables"

local everything = {}

-- The faults of nemesis.everything, as { name, weight, options }.
local EVERYTHING = {
  { "partition", 3, { kind = "halves" } },
  { "partition", 1, { kind = "majority" } },
  { "partition", 3, { kind = "isolate" } },
  { "partition", 2, { kind = "one_way" } },
  { "partition", 1, { kind = "bridge" } },
  { "partition", 1, { kind = "ring" } },
  { "partition", 1, { kind = "deaf" } },
  { "partition", 1, { kind = "random" } },
  { "kill", 2 }, { "crash", 4 }, { "crash_all", 1 }, { "pause", 3 },
  { "clock", 1, { kind = "jump" } }, { "clock", 1, { kind = "skew" } },
  { "clock", 1, { kind = "strobe" } }, { "clock", 1, { kind = "drift" } },
  { "disk", 2, { kind = "slow" } }, { "disk", 1, { kind = "full" } },
  { "disk", 1, { kind = "fail_sync" } }, { "disk", 1, { kind = "rot" } },
  { "network", 1, { kind = "loss" } }, { "network", 1, { kind = "delay" } },
  { "network", 1, { kind = "duplicate" } },
  { "network", 1, { kind = "reorder" } },
  { "network", 1, { kind = "corrupt" } },
  { "network", 1, { kind = "tail" } }, { "slow_link", 2 },
  { "reset", 2 }, { "reset", 1, { kind = "clients" } },
  { "lose_names", 1 }, { "wipe", 1 }, { "transfer", 2 },
  { "snapshot", 2 }, { "membership", 2 },
  { "membership", 1, { kind = "replace" } },
}

-- Maelstrom duplicates no message and kills only on request, so programs that
-- are written for it get these faults only from a scenario that names them.
local NOT_IN_MAELSTROM = { kill = true, crash = true, crash_all = true,
                           lose_names = true, duplicate = true, full = true,
                           fail_sync = true }

local function unless_maelstrom(part)
  return cycle.new { pause = part.pause, lack = part.lack, fault = part.fault,
                     act = function (cluster)
    if not cluster.handle:expects_maelstrom() then
      part:once(cluster)
    end
  end }
end

--- Returns the argument for nemesis.mix.
---@param o table the checked options of nemesis.everything
---@return MixOptions
function everything.mix_options(o)
  local without, mixed = {}, { every = o.every, weights = {} }
  for _, name in ipairs(o.without) do
    without[name] = true
  end
  for _, row in ipairs(EVERYTHING) do
    if not without[row[1]] then
      local fault_options = tables.update({ lasts = o.lasts }, row[3])
      local made = nemesis[row[1]](fault_options)
      mixed[#mixed + 1] = NOT_IN_MAELSTROM[fault_options.kind or row[1]]
        and unless_maelstrom(made) or made
      mixed.weights[#mixed] = row[2]
    end
  end
  return mixed
end

return everything
