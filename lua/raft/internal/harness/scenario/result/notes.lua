-- SPDX-License-Identifier: MIT
--
-- notes.lua - finds where each step of a story ends.

local notes = {}

--- Ends the step that began with the latest note. An await notices its event
--- only at the next poll, so a step that ends with one ends at that event, and
--- not at those that have happened since.
---@param cluster Cluster
function notes.end_step(cluster)
  local note, step = cluster.notes[#cluster.notes], cluster.handle:count_steps()
  if note and step then
    note.last_step = step
    if cluster.awaited and cluster.awaited.step == step then
      note.last_record = cluster.awaited.record
    end
  end
  cluster.awaited = false
end

return notes
