-- SPDX-License-Identifier: MIT
--
-- Under semantics 7 and 8, a handler that leaves a state which their snapshots
-- cannot store is rolled back.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local semantics = require "raft.machine.semantics"
local workshop = require "spec.support.workshop"

local BAD_KEY = "the state could not be saved: expected a string or an integer"
  .. " as each key, got another value"
local TOO_DEEP = "the state could not be saved: expected at most 64 nested"
  .. " tables, got more"
local BEFORE = { semantics = semantics.SINCE.savable_state - 1 }
local LAST = { semantics = semantics.SINCE.whole_state - 1 }

local TOP = [[
require "raft.atomic"
local ordered = require "raft.ordered"
local CACHE, CONSTANT = {}, {}
local function same(value) return value end
function S:init()
  self.all, self.list = { inner = {} }, {}
  self.map = ordered.compact {}
  for i = 1, 30 do self.list[i] = i end
end
]]

local rigs

local function open_file(text, options)
  local rig = Rig.of(assert(workshop.open(text, options or LAST)))
  table.insert(rigs, rig)
  return rig
end

-- Opens a service with a command for each body, which has the argument x.
local function open(bodies, rest, options)
  local lines = { TOP, rest }
  for name, body in pairs(bodies) do
    table.insert(lines,
      ("function S.command:%s(x) %s return true end"):format(name, body))
  end
  return open_file(Rig.file_of(table.concat(lines, "\n")), options)
end

local function nested(levels)
  return levels > 0 and { nested(levels - 1) } or "end"
end

local function can_save(rig)
  local ok = rig.machine:snapshot()
  repeat until not ok or assert(rig.machine:pull()) == ""
  return ok ~= nil
end

local function assert_refused(rig, message, ...)
  local before = rig.machine:view "state"
  assert.same({ nil, message }, { rig:run(...) })
  assert.equal(before, rig.machine:view "state")
end

describe("an atomic service", function()
  before_each(function()
    rigs = {}
  end)
  after_each(function()
    for _, rig in ipairs(rigs) do
      rig.machine:close()
    end
  end)

  for _, body in ipairs {
    "self.all[x] = 1", "self[x] = 1", "rawset(self.all.inner, x, false)",
    "self.all.new = { members = { 1, [x] = true } }",
    "self.all.new = same\n{ [x] = true }",
    "local set = { [x] = 1 }\n(same)(self).set = set",
    "local set = {} self.all.new = set set[x] = 1",
    "setmetatable({}, { __newindex = self.all })[x] = 1",
    "coroutine.wrap(function() self.all[x] = 1 end)()",
    "table.insert(self.list, 1, { [x] = 1 }) table.insert(self.list, 1, 0)",
    "self.list[1] = { [x] = 1 } for i = 1, 20 do table.insert(self.list, 1, i)"
      .. " end",
  } do
    it("rolls back a key that cannot be saved: " .. body, function()
      local rig = open { put = body, look = "CACHE[{}] = 1" }
      for _ = 1, 2 do -- a member with such a cache takes shortcuts
        for _, key in ipairs { { "A2", "A3" }, 1.5, true, 1e300 } do
          assert_refused(rig, BAD_KEY, "put", key)
        end
        assert(rig:run "look")
      end
      assert(rig:run("put", "A1"))
      assert(rig:run("put", -7))
      assert.is_true(can_save(rig))
    end)
  end

  it("rolls back the storing of a cached table with such a key", function()
    local rig = open { fill = "CACHE.set = { { [x] = 1 } }",
      store = "self.all.new = { CACHE.set }" }
    assert(rig:run("fill", 1.5))
    assert_refused(rig, BAD_KEY, "store")
  end)

  -- On a member that has run neither method, the handler fills the cache.
  for _, fill in ipairs { "CACHE.set = { [1.5] = 1 }",
    "CACHE.set = {} CACHE.set[true] = 1" } do
    it("checks a cache that migrate or restore fills: " .. fill, function()
      local rest = ([[
        local restore = service.new().restore
        local function cached()
          if not CACHE.set then %s end
          return CACHE.set
        end
        function S:restore(image) restore(self, image) cached() end
        function S:migrate() cached() end
        function S.command:store() self.set = cached() end
        function S.command:count() self.n = 1 return true end]]):format(fill)
      local fresh, restored = open({}, rest), open({}, rest)
      local migrated = open {}
      assert(restored:restore(fresh))
      migrated:upgrade(TOP .. rest, nil, LAST.semantics)
      for _, rig in ipairs { fresh, restored, migrated } do
        assert(rig:run "count")
        assert_refused(rig, BAD_KEY, "store")
      end
    end)
  end

  it("checks a cache once the state holds it", function()
    local bodies = { put = "CONSTANT[x] = 1", unset = "CONSTANT[x] = nil",
      store = "self.constant = CONSTANT" }
    local leader, follower = open(bodies), open(bodies)
    for _, rig in ipairs { leader, follower } do
      assert(rig:run("put", 1.5))
      assert(rig:run("unset", 1.5))
    end
    assert(leader:run "store")
    assert(follower:restore(leader))
    assert_refused(leader, BAD_KEY, "put", 1.5)
    assert_refused(follower, BAD_KEY, "put", 1.5)
  end)

  it("checks a large table again that has got a new value", function()
    local rig = open { look = "CACHE[{}] = 1",
      fill = "for i = 1, 300 do self.list[i] = {} end",
      move = "CACHE.list, self.other, self.list = self.list, self.list, nil",
      spoil = "self.other = nil CACHE.list[1].set = { [x] = 1 }",
      store = "self.list = CACHE.list" }
    for _, name in ipairs { "look", "fill", "move", "spoil" } do
      assert(rig:run(name, 1.5))
    end
    assert_refused(rig, BAD_KEY, "store")
  end)

  for name, body in pairs {
    table = "self.all.new = x", copy = "self.all.new = { x[1] }",
    ["compact map"] = "self.map.new = x",
    ["second place"] = "self.list = self.all.inner self.list.new = x[1]",
  } do
    it("stores an argument up to the last level: " .. name, function()
      local rig = open { put = body }
      assert_refused(rig, TOO_DEEP, "put", nested(63))
      assert(rig:run("put", nested(62)))
      assert.is_true(can_save(rig))
    end)
  end

  it("rolls back a deep argument in a deep place", function()
    local rig = open { put = [[local t = self
      for _ = 1, 30 do t.next = t.next or {} t = t.next end t.value = x]] }
    assert(rig:run("put", 1))
    assert_refused(rig, TOO_DEEP, "put", nested(41))
  end)

  it("keeps a timer as failed, and ends the tick there", function()
    local rig = open({ later = "self.list[x] = x / 2 self:after('1s', 'put', x)"
      }, "function S.timer:put(at) self.all[self.list[at]] = 1 end")
    for at = 1, 4 do
      assert(rig:run("later", at))
    end
    assert.same({ nil, BAD_KEY }, { rig:pass(2e6) })
    assert.equal(1, #rig:ask("timers.failed").timers)
    assert.same({ nil, BAD_KEY }, { rig:apply { elapsed = 0 } })
    assert.same({}, { rig:apply { elapsed = 0 } })
    assert.equal(2, #rig:ask("timers.failed").timers)
    assert.equal(1, rig:run("timers.retry").failed)
    assert.is_true(can_save(rig))
  end)

  it("checks waiting commands", function()
    local rig = open({ put = "self.all[x] = 1", open = "self.is_open = true" },
      "function S.ready:put() return self.is_open, 'door' end")
    assert.is_nil((rig:run("line.try", { "put", nested(62) })))
    assert(rig:run "open")
    assert_refused(rig, BAD_KEY, "line.try", { "put", 1.5 })
  end)

  it("checks a service with its own apply, when that ends", function()
    local rig = open({ put = "self.all[x] = 1" }, [[
      local apply = require("raft.service.dispatch").apply
      function S:apply(command, entry)
        local result = apply(self, command, entry)
        if command[3] then self.all[1.5] = nil end
        return result
      end]])
    assert_refused(rig, BAD_KEY, "put", 1.5)
    assert(rig:run("put", 1.5, "for a moment"))
  end)

  it("leaves alone its own snapshot, and older semantics", function()
    local bodies = { put = "self.all[x] = 1" }
    assert(open(bodies, "function S:snapshot() return {} end"):run("put", 1.5))
    assert(open(bodies, nil, BEFORE):run("put", 1.5))
  end)

  it("lets a query use such keys", function()
    local rig = open({},
      "function S.query:put(x) self.all[x] = 1 return true end")
    assert(rig:ask("put", 1.5))
  end)

  -- Only some members may have the cache miss that makes them search.
  it("blames a command for no fault that the state had before", function()
    local rig = open({
      spoil = "self.f, self.all.cycle = print, self.all",
      look = "self.odd[true] = 2 CACHE[x], CACHE.all = { x }, self.all",
    }, [[local init = S.init
      function S:init() init(self) self.odd = { [true] = 1 } end]])
    assert(rig:run "spoil")
    assert(rig:run("look", nested(50)))
  end)

  it("still finds the key in a pruned journal", function()
    local rig = open { put = [[self.all.new = { [x] = 1 }
      for i = 1, 200 do self.text = ("x"):rep(50000) .. i end]] }
    assert_refused(rig, BAD_KEY, "put", 1.5)
  end)

  -- Older semantics have no check, and so show what a command would leave.
  it("decides alike with and without a restore, and rightly #long", function()
    local text = assert(input.read "spec/fixture/atomic/tangle.lua")
    local unchecked, counts = open_file(text, BEFORE), {}

    local function step_of(random)
      return { given = random:integer(1, 3), count = random:integer(0, 12),
        action = random:pick { "key", "rawset", "unset", "store", "store",
          "drop", "keep", "cache", "row", "queue", "pack", "share" },
        place = random:pick { "root", "a", "inner", "large", "scratch" },
        value = random:pick { "plain", "plain", "made", "memo", "wrapped",
          "filled", "emptied" } }
    end

    local function command_of(random)
      local command = { "run", {} }
      for i = 1, random:integer(1, 4) do
        command[2][i] = step_of(random)
      end
      for i = 3, 5 do
        command[i] = random:pick { "x", "y", 2, 1.5, true,
          nested(random:integer(60, 63)) }
      end
      return command
    end

    helper.check(4, function(random)
      local running, lagging = open_file(text), open_file(text)
      local restarted = open_file(text)
      for _ = 1, 120 do
        local command = command_of(random)
        if random:one_in(15) then
          restarted = open_file(text)
          assert(restarted:restore(running))
        end
        if random:one_in(3) then
          assert(lagging:restore(running))
        end
        assert(unchecked:restore(running))
        assert(unchecked:apply { command = command })
        local result = { running:apply { command = command } }
        for _, other in ipairs { lagging, restarted } do
          assert.same(result, { other:apply { command = command } })
          assert.equal(running.machine:view "state", other.machine:view "state")
        end
        assert.equal(can_save(unchecked), result[1] == true)
        counts[result[2] or "ok"] = (counts[result[2] or "ok"] or 0) + 1
      end
    end)
    assert.is_true(counts.ok > 99 and counts[BAD_KEY] > 50)
    assert.is_true(counts[TOO_DEEP] > 0)
  end)
end)
