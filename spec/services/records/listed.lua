-- SPDX-License-Identifier: MIT
--
-- listed.lua - the service of shop.lua, with a definition that has functions.

local Rig = require "spec.services.rig"
local shop = require "spec.services.records.shop"

local listed = {}

--- Returns the source for a Rig. 'definition' is the inside of a Lua table.
function listed.source(definition, more)
  return (shop.source({}, more):gsub('"items", {  }', function()
    return '"items", { ' .. definition .. " }"
  end):gsub("^", 'local args = require "raft.arguments"\n'))
end

--- Returns a Rig that holds a list of records.
function listed.open(definition, list, more, options)
  local rig = assert(Rig.new(listed.source(definition, more), options))
  for _, record in ipairs(list or {}) do
    assert(rig:run("put", record))
  end
  return rig
end

--- Lets one batch run. Returns its error.
function listed.tick(rig)
  return select(2, rig:apply { elapsed = 10000 })
end

--- Applies ticks until no task is left.
function listed.settle(rig)
  for _ = 1, 1000 do
    assert(not listed.tick(rig))
    if not rig.next_tick then
      return
    end
  end
  error "a task does not end"
end

--- Returns the ids of all pages of a selection, and how many pages there were.
function listed.ids(rig, by, options)
  local list, pages = {}, 0
  options = options or {}
  repeat
    local page = assert(rig:ask("page", by, options))
    for _, record in ipairs(page.records) do
      list[#list + 1] = record.id
    end
    options.cursor, pages = page.cursor, pages + 1
    assert(pages < 1000)
  until not page.cursor
  return list, pages
end

return listed
