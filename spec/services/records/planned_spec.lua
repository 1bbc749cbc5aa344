-- SPDX-License-Identifier: MIT
--
-- Writes that C plans beside a computed index, against those in Lua alone.

local helper = require "spec.support.helper"
local paths = require "spec.services.records.paths"

local SINCE = require("raft.machine.semantics").SINCE.planned_writes

local SERVICE = paths.ATOMIC .. paths.VALUES .. [[
local function both(a, b) return { a, b } end
local function same(c) return c end
local I = { a = { "-a", "b" }, u = { "u", unique = true },
  both = { records.from("a", "b", both) },
  same = { "b", records.from("c", same) } }
records.define(S, "keyed", { key = { "a", "b" }, indexes = I })
records.define(S, "numbered", { indexes = I })
function S.command:call(seed)
  local R = new_random(seed)
  local all = R(2) == 1 and self.keyed or self.numbered
  local list = all == self.keyed and { R(3), R(3) } or { R(20) }
  local method = ({ "put", "put", "update", "add", "delete" })[R(5)]
  local count = #list
  if method == "put" then
    list, count = { record(R, 8) }, 1
  elseif method == "update" then
    list[count + 1], count = record(R, 2), count + 1
  elseif method == "add" then
    list[count + 1], list[count + 2], count = "c", 1, count + 2
  end
  return { pcall(all[method], all, unpack(list, 1, count)) }
end
function S.command:cost()
  local before = steps()
  self.numbered:put { a = 1, b = 2, c = "x" }
  return steps() - before
end
function S.query:stored()
  local all = { self._service.bytes, self._service.accounts }
  for _, one in ipairs { self.numbered, self.keyed } do
    all[#all + 1] = { one.rows, one.entries, one.bytes, one.last_id,
      one.indexes.both, one.indexes.same }
  end
  return all
end
]]

describe("a collection with a computed index", function()
  it("gets the same results and state from C as from Lua", function()
    local in_lua = paths.open(paths.IN_LUA .. SERVICE)
    local in_c = paths.open(SERVICE)
    local written = 0
    for round = 1, 1500 do
      local seed = paths.seed_of(round)
      local expected = assert(in_lua:run("call", seed))
      paths.assert_same(expected, assert(in_c:run("call", seed)),
        "seed " .. helper.seed)
      if expected[1] and expected[2] then
        written = written + 1
      end
    end
    assert.is_true(written > 200)
    paths.assert_same(assert(in_lua:ask "stored"), assert(in_c:ask "stored"),
      "the state")
    in_lua.machine:close()
    in_c.machine:close()
  end)

  it("takes fewer steps for a put, unless the semantics are older", function()
    local function cost(head, semantics)
      local rig = paths.open(head .. SERVICE, semantics)
      local steps = assert(rig:run "cost")
      rig.machine:close()
      return steps
    end
    assert.is_true(cost "" < cost(paths.IN_LUA))
    assert.equal(cost(paths.IN_LUA, SINCE - 1), cost("", SINCE - 1))
  end)

  it("fails a command whose function writes without end", function()
    local rig = paths.open [[
      local records, all = require "raft.records", nil
      local function again(a) all:put { a = a } end
      records.define(S, "all",
        { indexes = { a = { records.from("a", again) } } })
      function S.command:go()
        all = self.all
        again "x"
      end]]
    assert.matches("too many nested calls", (select(2, rig:run "go")))
    rig.machine:close()
  end)
end)
