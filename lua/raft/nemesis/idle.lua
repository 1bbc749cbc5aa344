-- SPDX-License-Identifier: MIT
--
-- idle.lua - raises a doubt for each fault of a nemesis that has never struck.

local active_faults = require "raft.nemesis.active"
local cycle = require "raft.nemesis.cycle"
local doubts = require "raft.check.doubts"

---@class Cluster
---@field first_nemesis Nemesis|false the first that has run. Later ones may
--- come from a loop, whose last round is cut short.

local idle = {}

local function has_struck(active, nemesis)
  for _, one in ipairs(nemesis.inner or {}) do
    if has_struck(active, one) then
      return true
    end
  end
  return active.struck[nemesis.fault] == true
end

-- 'path' is the position among the combined nemeses, which is the same in each
-- seed. 'excuse' says why a mix has left this nemesis out.
local function visit(cluster, nemesis, path, excuse)
  local active = active_faults.of(cluster)
  if nemesis.label and not has_struck(active, nemesis) then
    local why = "its turn never came"
    if nemesis.inner then
      why = "none of its faults did"
    elseif active.struck[nemesis.fault] == false then
      why = "it found no target, or another fault held the target"
    end
    doubts.add(cluster, { name = "idle_fault", key = path,
      text = ("%s never struck: %s"):format(nemesis.label, excuse or why),
      is_remark = excuse ~= nil })
  end
  if nemesis.hides_parts then
    return
  end
  for i, one in ipairs(nemesis.inner or {}) do
    local own = excuse
    if nemesis.is_mix then
      own = own or one.lack(cluster, true)
      if not (own or active.drawn[one]) then
        own = "nemesis.mix has not drawn it"
      end
    end
    visit(cluster, one, path .. "." .. i, own)
  end
end

--- Raises the doubts about the nemesis of a run that has ended.
---@param cluster Cluster
---@param nemesis any the scenario's; a hand-written one cannot be examined
function idle.examine(cluster, nemesis)
  if getmetatable(nemesis) == cycle.Nemesis then
    visit(cluster, nemesis, "nemesis")
  end
end

return idle
