-- SPDX-License-Identifier: MIT
--
-- shop.lua - a service that lets its clients call the methods of 'items', a
-- collection.

local Rig = require "spec.services.rig"

local shop = {}

local HANDLERS = [[
function S.command:put(record) return self.items:put(record) end
function S.command:delete(key) return self.items:delete(unpack(key)) end
function S.command:update(key, changes)
  key[#key + 1] = changes
  return self.items:update(unpack(key))
end
local queries = rawget(S, "question") or S.query -- in any release
function queries:get(key) return self.items:get(unpack(key)) end
function queries:size() return self.items:count() end
function queries:bytes() return self._service.bytes end
for _, name in ipairs { "page", "first", "count" } do
  queries[name] = function(self, by, options)
    local selection = self.items:by(unpack(by))
    return selection[name](selection, options)
  end
end
function queries:range(by, options)
  local list = {}
  for item in self.items:by(unpack(by)):range(options) do
    list[#list + 1] = item
  end
  return list
end
local has_args, args = pcall(require, "raft.arguments")
if has_args and args.raw then -- so that nulls reach the collection
  local RAW = args.optional(args.raw())
  args.command(S, "put", { record = RAW })
  args.command(S, "update", { key = RAW }, { changes = RAW })
  args.query(S, "page", { by = RAW }, { options = RAW })
end
]]

local function text_of(value)
  if type(value) == "string" then
    return ("%q"):format(value)
  elseif type(value) == "number" then
    return (("%.17g"):format(value):gsub("inf", "math.huge"))
  elseif type(value) ~= "table" then
    return tostring(value)
  end
  local parts = {}
  for key, inner in require("raft.ordered").pairs(value) do
    parts[#parts + 1] = "[" .. text_of(key) .. "] = " .. text_of(inner)
  end
  return "{ " .. table.concat(parts, ", ") .. " }"
end

--- Returns the source for a Rig. 'more' is further code.
function shop.source(definition, more)
  return 'local records = require "raft.records"\nrecords.define(S, "items", '
    .. text_of(definition) .. ")\n" .. HANDLERS .. (more or "")
end

--- Returns a Rig that holds a list of records.
function shop.open(definition, list, more, options)
  local rig = assert(Rig.new(shop.source(definition, more), options))
  for _, record in ipairs(list or {}) do
    assert(rig:run("put", record))
  end
  return rig
end

--- Returns one field of each record; default: the id.
function shop.column(list, field)
  local column = {}
  for i, record in ipairs(list) do
    column[i] = record[field or "id"]
  end
  return column
end

return shop
