-- SPDX-License-Identifier: MIT
--
-- A dry run reads a large state without decoding it.

local Rig = require "spec.services.rig"
local census = require "raft.internal.member.upgrade.checks.census"
local state_diff = require "raft.internal.member.upgrade.checks.state_diff"
local core = require "raft.core"
local encoded = require "raft.internal.member.upgrade.checks.encoded"
local try = require "spec.services.try_upgrade"
local version = require "raft.internal.member.upgrade.version"

local LARGE_BYTES = encoded.LARGE_BYTES

describe("a view of an encoded table", function()
  local VALUE = { list = { 1, core.null, false, { "x" } }, empty = core.map {},
    [7] = 2.5, ["\255"] = { deep = { deeper = "text" } } }

  local function copy_of(value)
    if encoded.count(value) == 0 then
      return value
    end
    local copy = {}
    for key, inner in encoded.pairs(value) do
      assert.is_true(encoded.is_same(inner, value[key]))
      copy[key] = copy_of(inner)
    end
    return copy
  end

  after_each(function() encoded.LARGE_BYTES = LARGE_BYTES end)

  it("has the pairs of the decoded table, whatever counts as large", function()
    local bytes = version.encode(VALUE)
    local other = version.encode(VALUE):gsub("text", "texT")
    for large = 1, #bytes do
      encoded.LARGE_BYTES = large
      local view = encoded.read(bytes)
      assert.equal(bytes, version.encode(copy_of(view)))
      assert.equal(4, encoded.count(view))
      assert.is_nil(view.missing)
      assert.is_true(encoded.is_same(view, VALUE))
      assert.is_false(encoded.is_same(view, encoded.read(other)))
    end
  end)

  it("refuses a position outside of the bytes, and a cut value", function()
    assert.error_matches(function() core.machine_head("\1", 2) end, "position")
    assert.error_matches(function() core.machine_skip("\1", 0) end, "position")
    assert.error_matches(function() core.machine_skip("\146\1", 1) end, "value")
  end)
end)

describe("the findings on a large state", function()
  local SOURCE = [[require("raft.records").define(S, "orders")
    function S:init() self.users = { %s } end
    function S.timer:sweep() end
    function S.command:fill(count)
      for id = 1, count do
        self.orders:put { price = id }
        self.users["user" .. id] = { id = id }
      end
    end
    function S.command:later(count)
      for id = 1, count do self:after("1h", "sweep", id) end
    end
  ]]
  local MIGRATE = [[function S:migrate(image)
    self:restore(image)
    self.orders:delete(1)
    self:cancel("sweep", 1)
    self.users.root = 1
  end]]

  -- Returns the findings, the counts, and the bytes that they have allocated.
  local function examine(count, timers)
    local rig = Rig.new(SOURCE:format "admin = 1")
    local found = { objections = {}, untried = {} }
    rig:run("fill", count)
    rig:run("later", timers)
    local old = state_diff.read(rig.machine, rig.machine:code(), rig.time)
    local code = rig:upgrade(SOURCE:format "admin = 2, root = 1" .. MIGRATE)
    collectgarbage "stop"
    local before = collectgarbage "count"
    local fields = state_diff.compare(found, old, rig.machine, code)
    local counts = census.counts(fields)
    local bytes = 1024 * (collectgarbage "count" - before)
    collectgarbage "restart"
    return found, counts, bytes
  end

  it("are those of a small one", function()
    local found, counts = examine(6000, 3000)
    assert.same({ "users.admin" }, found.kept_fields)
    assert.matches('from 6000 to 5999.*"id":1[,}]', found.objections[1].text)
    assert.matches("records 6000 %-> 5999, .* timers 3000 %-> 2999.*"
      .. "users: 6001 %-> 6002", census.text(counts))
  end)

  it("include the timers of an init that sets thousands", function()
    local source = "function S.timer:sweep() end function S:init() %s end"
    assert.equal("timer:sweep", (try(Rig.new(source:format ""),
      source:format 'for id = 1, 3000 do self:after("1h", "sweep", id) end')))
  end)

  it("make no table for a record #long", function()
    local growth = select(3, examine(16000, 1)) - select(3, examine(6000, 1))
    assert.is_true(growth < 10000 * 200, growth)
  end)
end)
