-- SPDX-License-Identifier: MIT
--
-- faults.lua - the steps of a driven run (run.lua) that are faults.
--
-- The aim is to test the user's machine, so these faults make members replay
-- their log, restore a snapshot or change their leader while calls go on. Each
-- one runs in the background and ends by itself.

local nemesis = require "raft.nemesis"

---@type table<string, fun(self: DriveRun, generator: raft.support.Random)>
local STEPS = {}

local LASTS = { "50ms", "1500ms" }

local function inflict(self, ...)
  local faults = { ... }
  self:in_background(function()
    for _, fault in ipairs(faults) do
      fault:once(self.cluster)
      self.cluster:sleep "50ms"
    end
  end)
end

local function any_member(self, generator)
  local id = self.current.member or generator:number(self.cluster.member_count)
  self.current.member = id
  self.report.texts[#self.report.steps] = "member " .. id
  return id
end

for _, name in ipairs { "crash", "pause" } do
  STEPS[name] = function(self, generator)
    inflict(self, nemesis[name] { target = any_member(self, generator),
      lasts = LASTS })
  end
end

function STEPS.partition(self, generator)
  inflict(self, nemesis.partition { target = any_member(self, generator),
    kind = "isolate", lasts = LASTS })
end

function STEPS.crash_all(self)
  inflict(self, nemesis.crash_all { lasts = LASTS })
end

---@param self DriveRun
function STEPS.restore(self, generator)
  if not self.cluster.takes_snapshots() then
    return STEPS.crash(self, generator)
  end
  local id = any_member(self, generator)
  inflict(self, nemesis.snapshot { target = id },
    nemesis.crash { target = id, lasts = "10ms" })
end

-- The follower keeps its process, so that the snapshot replaces a used state.
-- It misses the calls of the steps that follow.
---@param self DriveRun
function STEPS.install(self)
  if self.cluster.member_count < 3 or not self.cluster.takes_snapshots() then
    return
  end
  inflict(self, nemesis.partition { target = "follower", kind = "isolate",
    lasts = "400ms" })
  self:in_background(function()
    self.cluster:sleep "300ms"
    nemesis.snapshot { target = "leader" }:once(self.cluster)
  end)
end

return STEPS
