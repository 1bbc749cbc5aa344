-- SPDX-License-Identifier: MIT
--
-- amnesia.lua - the verdict on a run whose disks have lost more than Raft can
-- tolerate.
--
-- A member whose disk has lied, or was set back, stops as soon as a peer tells
-- it what it has forgotten. If it takes part before that, or if half of the
-- members have lost data, even a correct engine can lose a write. A failure
-- of such a run names the fault rather than the engine. The run passes only if
-- it is known that nothing was lost, and only the simulator sees every commit.

local tables = require "raft.internal.support.tables"

local amnesia = {}

---@param run EndedRun
---@return Findings
function amnesia.examine(run)
  local result, handle = run.result, run.handle
  local lacks_quorum, returned = handle:amnesia()
  if not (lacks_quorum or returned) or result.not_applicable then
    return nil
  end
  local cause = "half or more of the members have lost data"
  if not lacks_quorum then
    cause = ("member %d took part before a peer could tell it that its disk"
      .. " has lost votes or entries"):format(returned)
  end
  cause = cause .. ", which Raft cannot tolerate"
  local violation = result.violation
  if violation and not violation.is_misuse then
    -- Two names, so that shrinking does not turn one case into the other.
    return tables.copy(violation, {
      name = lacks_quorum and "lost_majority" or "amnesia",
      text = ("%s. Then %s failed: %s"):format(cause, violation.name,
        violation.text) })
  elseif not violation and (lacks_quorum or handle.kind ~= "simulator") then
    return { name = "lost_data", text = cause .. "; no check has failed" }
  end
end

return amnesia
