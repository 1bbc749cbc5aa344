-- SPDX-License-Identifier: MIT
--
-- saved.lua - raft.saved: what the files of saved failures call.

local Script = require "raft.internal.fuzz.save.script"
local checked = require "raft.internal.fuzz.save.checked"
local tables = require "raft.internal.support.tables"
local user_line = require "raft.internal.support.user_code.user_line"

local saved = {}

local function reference_to(of, path)
  if type(path) ~= "table" or of == "answer" and type(path[1]) ~= "string" then
    user_line.raise(('raft.saved.%s: expected a list such as { "order", "id" }')
      :format(of))
  end
  local reference = tables.copy(path)
  reference.of = of
  reference.step = of == "answer" and table.remove(reference, 1) or path.before
  return setmetatable(reference, Script.REFERENCE)
end

--- Stands for the answer of an earlier step, or for a part of that answer.
---@param path any[] the name of the step, and then keys
---@return table reference
function saved.answer(path)
  return (reference_to("answer", path))
end

--- Stands for [a value in the state](docs/reference/saved.md#references).
---@param path any[] keys, which may be references
---@return table reference
function saved.state(path)
  return (reference_to("state", path))
end

--- Wraps a unit, so that a [saved spec](docs/reference/saved.md#specs) raises
--- an error if it is out of date.
---@param unit table from raft.unit
---@return table unit also has the methods need(value, KEY...)
--- and finish()
function saved.unit(unit)
  return checked.wrap(unit)
end

return saved
