-- SPDX-License-Identifier: MIT
--
-- copy_spec.lua - raft.copy, in a machine and in plain Lua.

local Rig = require "spec.services.rig"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local function source_of(body)
  return "function S.command:run() " .. body .. " end"
end

local function in_machine(head)
  return function(body)
    return assert(Rig.new(head .. source_of(body))):run "run"
  end
end

local function in_plain_lua(body)
  local compile = rawget(_G, "loadstring") or load
  return assert(compile("local raft = ... " .. body))(raft)
end

for place, run in pairs {
  ["with rollback"] = in_machine "",
  ["without rollback"] = in_machine(workshop.NO_ROLLBACK),
  ["in plain Lua"] = in_plain_lua,
} do
  describe("raft.copy " .. place, function()
    for title, body in pairs {
      ["returns other values as they are"] = [[return raft.copy(nil) == nil
        and raft.copy(false) == false and raft.copy "x" == "x"
        and raft.copy { raft.null }[1] == raft.null
        and raft.copy { print }[1] == print]],
      ["shares no table with the original"] = [[
        local old = { list = { { n = 1 } }, [2.5] = false }
        local new = raft.copy(old)
        new.list[1].n = 2
        return old.list[1].n == 1 and new[2.5] == false]],
      ["keeps shared tables and cycles"] = [[
        local old = { a = {} }
        old.b, old.a.up = old.a, old
        local new = raft.copy(old)
        return new ~= old and new.a == new.b and new.a.up == new]],
      ["keeps a metatable, and calls no metamethod"] = [[
        local class = { __index = error, __newindex = error, __pairs = error,
          __eq = function() error "compared" end }
        local new = raft.copy { setmetatable({ n = 1 }, class) }[1]
        return rawequal(getmetatable(new), class) and new.n == 1]],
      ["keeps an empty map"] = [[
        return getmetatable(raft.copy { raft.map {} }[1]) == "raft.map"]],
      ["has no limit on the depth"] = [[
        local chain, count = nil, 0
        for _ = 1, 1000 do chain = { chain } end
        chain = raft.copy(chain)
        while chain do chain, count = chain[1], count + 1 end
        return count == 1000]],
      ["refuses a protected metatable"] = [[
        local ok, message = pcall(raft.copy,
          { setmetatable({}, { __metatable = false }) })
        return not ok and message:find "protected metatable" ~= nil]],
    } do
      it(title, function()
        assert.same({ true }, { run(body) })
      end)
    end
  end)
end

describe("raft.copy in a machine", function()
  local run = in_machine ""

  it("refuses a compact map, at the caller's line", function()
    assert.matches(":3: raft.copy: .*compact map",
      select(2, run "raft.copy { service.compact() }"))
  end)

  it("takes steps for each field", function()
    assert.is_true(run [[local steps, list = require("raft.atomic").steps, {}
      for i = 1, 1000 do list[i] = i end
      local before = steps()
      raft.copy(list)
      return steps() - before]] >= 1000)
  end)

  it("is absent under semantics 9", function()
    local rig = assert(Rig.new "")
    rig:upgrade(source_of "return raft.copy == nil", nil, 9)
    assert.is_true(rig:run "run")
  end)
end)
