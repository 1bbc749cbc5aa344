-- SPDX-License-Identifier: MIT
--
-- remarks.lua - what a dry run would say about the data that an upgrade drops,
-- for the upgrades in a test. An author may mean to drop data, so these
-- findings fail no run.

local emptied = require "raft.upgrade.emptied"
local keep = require "raft.upgrade.keep"
local version = require "raft.upgrade.version"

local remarks = {}

--- Reads a state that is about to be converted.
---@param machine raft.core.Machine
---@return fun(code: string): table[] compare returns notes as a watcher takes
--- them, once the machine runs 'code'
function remarks.before(machine)
  local old, shape = emptied.fields(machine), machine:shape()
  return function(code)
    local losses = shape and machine:shape(shape)
    local texts = keep.loss_texts { losses = losses and version.decode(losses) }
    local names = emptied.between(old, emptied.fields(machine))
    for _, name in ipairs(names or {}) do
      texts[#texts + 1] = ("the upgrade empties or removes the field %s")
        :format(name)
    end
    local notes, file = {}, version.decode(code).name
    for i, text in ipairs(texts) do
      notes[i] = { kind = "migrate", key = ("%s: %s"):format(file, text),
        place = file, text = text, count = 0, is_guess = true }
    end
    return notes
  end
end

return remarks
