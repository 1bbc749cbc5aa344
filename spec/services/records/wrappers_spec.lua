-- SPDX-License-Identifier: MIT
--
-- A service that wraps the methods of collections sees the same calls, whether
-- the library does them in Lua or in C.

local paths = require "spec.services.records.paths"

local WRAP = [[
local Collection = require "raft.records.collection"
for _, name in ipairs { "put", "update" } do
  local method = Collection[name]
  Collection[name] = function(...)
    table.insert(seen, name)
    return method(...)
  end
end
]]
local DEFINE = [[
require("raft.records").define(S, "rows", {
  schema = { n = require("raft.arguments").integer() } })
]]
local COMMANDS = [[
function S.command:write()
  self.rows:put { n = 1 }
  self.rows:update(1, { n = 2 })
  return seen
end
function S.command:add()
  self.rows:put { n = 1 }
  return { self.rows:add(1, "n", 2), seen }
end
]]

for _, semantics in ipairs { 6, 7 } do
  describe("a wrapper under semantics " .. semantics, function()
    local function run(source, command)
      return paths.open("local seen = {} " .. source .. COMMANDS, semantics)
        :run(command)
    end

    it("sees each write if it precedes the first schema", function()
      assert.same({ "put", "update" }, run(WRAP .. DEFINE, "write"))
    end)

    it("sees each write if it follows the first schema", function()
      assert.same({ "put", "update" }, run(DEFINE .. WRAP, "write"))
    end)

    it("of update is not called by add", function()
      assert.same({ 3, { "put" } }, run(DEFINE .. WRAP, "add"))
    end)
  end)
end
