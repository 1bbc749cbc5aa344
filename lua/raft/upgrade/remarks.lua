-- SPDX-License-Identifier: MIT
--
-- remarks.lua - what a dry run would say about the data that an upgrade drops,
-- for the upgrades in a test. An author may mean to drop data, so these
-- findings fail no run.

local emptied = require "raft.upgrade.emptied"
local keep = require "raft.upgrade.keep"
local settings = require "raft.upgrade.settings"
local version = require "raft.upgrade.version"

local remarks = {}

--- Reads a state that is about to be converted.
---@param machine raft.core.Machine
---@param old_code string? what the machine runs now
---@return fun(code: string): table[] compare returns notes as a watcher takes
--- them, once the machine runs 'code'
function remarks.before(machine, old_code)
  local old, shape = emptied.fields(machine), machine:shape()
  return function(code)
    local losses = shape and machine:shape(shape)
    local texts = keep.loss_texts { losses = losses and version.decode(losses) }
    local fields, found = { old = old, new = emptied.fields(machine) }, {}
    if old_code then
      settings.note(found, {}, { old = old_code, new = code }, fields)
    end
    for _, text in ipairs(settings.warnings(found)) do
      texts[#texts + 1] = text
    end
    for _, name in ipairs(emptied.between(old, fields.new) or {}) do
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
