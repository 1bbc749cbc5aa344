-- SPDX-License-Identifier: MIT
--
-- invariants.lua - doubts the invariants that cannot have failed, by the notes
-- of watcher/checks/no_return.lua.

local printable = require "raft.internal.support.printable"

local invariants = {}

--- Returns a doubt for each invariant that has neither returned nor asserted
--- anything. An assert in any other seed dispels it.
---@param result SimResult gets the keys of those that have asserted
---@return Doubt[]
function invariants.examine(result)
  local list, has_asserted = {}, {}
  for _, note in ipairs(result.watched or {}) do
    if note.kind == "asserted" then
      has_asserted[note.text] = true
      table.insert(result.struck, printable.line(note.text))
    end
  end
  for _, note in ipairs(result.watched or {}) do
    if note.kind == "mute" and not has_asserted[note.text] then
      local key = printable.line(note.text)
      table.insert(list, { name = "mute_invariant", key = key,
        is_certain = true, text = key .. " cannot have failed, since it has"
          .. " returned nothing and run no assert; let it return its result" })
    end
  end
  return list
end

return invariants
