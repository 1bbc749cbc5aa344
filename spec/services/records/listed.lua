-- SPDX-License-Identifier: MIT
--
-- listed.lua - the service of shop.lua, with a definition that has functions.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"
local shop = require "spec.services.records.shop"
local version = require "raft.upgrade.version"

local listed = {}

local library -- the decoded code of a service of 1.2.0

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

--- As Rig:upgrade, but to the library of 1.2.0. Returns nil and a message if
--- the upgrade fails.
function listed.go_back(rig, source)
  library = library or first_library.read_code("1.2.0", "depot")
  library.sources[""] = Rig.file_of(source)
  library.semantics, library.atomic, library.options = 6, nil, nil
  local ok, message = rig.machine:prepare { code = version.encode(library),
    number = (rig.number or 1) + 1, index = rig.index + 1, time = rig.time }
  if not ok then
    return nil, message
  end
  rig.index, rig.number = rig.index + 1, (rig.number or 1) + 1
  return rig.machine:switch()
end

return listed
