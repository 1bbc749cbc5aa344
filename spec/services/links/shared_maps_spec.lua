-- SPDX-License-Identifier: MIT
--
-- shared_maps_spec.lua - upgrades in which both versions share the trees of
-- their compact maps (bindings/machine/encode/shared_maps.h).

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local probe = require "raft.probe"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local MIB = 1024 * 1024
local ASK = 'require "raft.compact_migrate"\n'
local BOOK = [[require "raft.semantics_5"
  local ordered = require "raft.ordered"
  function S:init() self.orders = service.compact() end
  function S.command:fill(first, last, size)
    for id = first, last do self.orders[id] = ("x"):rep(size) end
  end
  function S.command:make() self.late = service.compact { "made" } end
  function S.command:share() self.a = {} self.b = self.a end
  function S.query:count() return ordered.count(self.orders) end
]]
local RESTORE = "function S:migrate(image) self:restore(image) end"
local REWRITE = [[function S:migrate(image)
  self:restore(image)
  for id, text in pairs(self.orders) do self.orders[id] = text:upper() end
  self.orders[1], self.orders.new = nil, true
  %s
end]]

local function code_of(file)
  local path = workshop.write(file)
  local code = assert(version.collect({ machine = path }, {}))
  os.remove(path)
  return code
end

local function prepare(rig, code, closes_first)
  return rig.machine:prepare { code = code, number = 2, index = 9, time = 1,
    trial = true, closes_first = closes_first }
end

local function filled(count, size, options)
  local rig = Rig.of(assert(workshop.open(Rig.file_of(BOOK), options)))
  rig:run("fill", 1, count, size)
  return rig
end

-- Unlike a digest, these bytes come from the trees and not from their sums.
local function contents(rig)
  return (assert(rig.machine:view "fields"))
end

describe("an upgrade", function ()
  for name, source in pairs { ["no migrate"] = BOOK,
    ["a migrate that gets maps"] = ASK .. BOOK .. RESTORE } do
    for _, command in ipairs { "make", "share" } do
      it(("with %s copies no map, after %s"):format(name, command), function ()
        local rig = filled(10000, 400)
        rig:run(command)
        local heap, before = probe.map_heap(rig.machine), contents(rig)
        assert(prepare(rig, code_of(Rig.file_of(source))))
        assert.is_true(probe.map_heap(rig.machine) < heap + MIB)
        assert(rig.machine:switch())
        assert.is_true(before == contents(rig))
      end)
    end
  end

  it("counts shared maps against the limit of each version", function ()
    local rig = filled(10000, 400, { memory = 8 * MIB })
    local greedy = code_of(Rig.file_of(BOOK .. [[local ballast = {}
      for i = 1, 40 do ballast[i] = ("x"):rep(1e5) .. i end
      function S.query:ballast() return #ballast end]]))
    assert.matches("limit of 8388608", (select(2, prepare(rig, greedy))))
    for _ = 1, 3 do
      rig:upgrade(BOOK)
      -- The maps count once, with 4 MiB. Lua 5.3 has the most garbage.
      assert.is_near(5.5 * MIB, rig.machine:status().bytes, 1.5 * MIB)
    end
    for first = 1, 10000, 100 do -- the undo log holds the old values
      rig:run("fill", first, first + 99, 0)
    end
    -- The maps alone had 4 MiB. The rest varies with the garbage.
    assert.is_true(rig.machine:status().bytes < 4 * MIB)
  end)

  it("frees the heap of maps that only the other version had", function ()
    local rig = filled(7000, 400)
    local heap = probe.map_heap(rig.machine)
    local code = code_of(Rig.file_of(ASK .. BOOK .. REWRITE:format ""))
    for _, ending in ipairs { "discard", "switch" } do
      assert(prepare(rig, code))
      assert.is_true(probe.map_heap(rig.machine) > 1.8 * heap)
      rig.machine[ending](rig.machine)
      assert.is_true(probe.map_heap(rig.machine) < 1.4 * heap, ending)
    end
  end)

  it("lets the old version write without changing the new one", function ()
    local rig = filled(1000, 10)
    local before = contents(rig)
    assert(prepare(rig, code_of(Rig.file_of(BOOK))))
    rig:run("fill", 500, 1500, 20)
    assert(rig.machine:switch())
    assert.equal(before, contents(rig))
  end)
end)

describe("the child that takes a snapshot", function ()
  it("restores lent maps as a test, so its hash is proof", function ()
    local machine = filled(1000, 10).machine
    assert.is_true((select(2, machine:snapshot(true))))
    local piece, progress, hash, evidence
    repeat
      piece, progress, hash, evidence = assert(machine:pull())
    until piece == "" and progress == "end"
    assert.same({ machine:digest(), "strong" }, { hash, evidence })
  end)
end)

describe("a migrate that writes", function ()
  for ending, more in pairs { ["fails"] = "error 'late'",
    ["exceeds the memory"] = "string.rep('x', 2^24)",
    ["is abandoned"] = "" } do
    it("and then " .. ending .. " changes nothing", function ()
      local rig = filled(3000, 10, { memory = 8 * MIB })
      local before, digest = contents(rig), rig.machine:digest()
      assert.equal(more == "", nil ~= prepare(rig,
        code_of(Rig.file_of(ASK .. BOOK .. REWRITE:format(more)))))
      rig.machine:discard()
      assert.is_true(before == contents(rig))
      assert.equal(digest, rig.machine:digest())
      rig:run("fill", 1, 4000, 20)
      assert.equal(4000, rig:ask "count")
    end)
  end
end)

describe("a lent map", function ()
  local MACHINE = [[require "raft.semantics_5"
    local compact = require("raft.ordered").compact
    local M = {} M.__index = M
    function M.new() return setmetatable({ state = %s }, M) end
    function M:query() return self.state end
    function M:apply()
      return { type(self.state.box), type(self.state.box.inner) }
    end
    function M:snapshot() return self.state end
    function M:restore(state) self.state = state end
    return M]]
  local SERVICE = Rig.file_of [[require "raft.semantics_5"
    local compact = service.compact
    function S:init()
      self.state, self.a = %s, {}
      self.b = self.a
    end
    function S.query:get() return self.state end
    function S.command:get()
      return { type(self.state.box), type(self.state.box.inner) }
    end]]
  local SHAPES = { "{ box = compact { inner = { 7 }, 1 }, z = compact { 2 } }",
    "{ box = { inner = compact { 7 }, 1 }, z = compact { 2 } }",
    "{ box = { inner = { 7 }, 1 }, z = { 2 } }",
    "compact { box = { inner = { 7 }, 1 }, z = { 2 } }" }

  -- A restore shares no maps, and chooses the types by the same pattern.
  for name, file in pairs { ["without links"] = MACHINE,
    ["with links"] = SERVICE } do
    it("arrives as in a restore, wherever it is, " .. name, function ()
      for _, new in ipairs(SHAPES) do
        local code = code_of(file:format(new))
        for _, old in ipairs(SHAPES) do
          local rig = Rig.of(assert(workshop.open(file:format(old))))
          local restored = Rig.of(assert(workshop.open(file:format(new))))
          assert(restored:restore(rig))
          assert(prepare(rig, code))
          assert(rig.machine:switch())
          assert.same({ box = { inner = { 7 }, 1 }, z = { 2 } }, rig:ask "get")
          assert.same(restored:run "get", rig:run "get")
        end
      end
    end)
  end

  it("reaches code that keeps no links", function ()
    local rig = Rig.of(assert(workshop.open(SERVICE:format(SHAPES[1]))))
    assert(prepare(rig, code_of((MACHINE:format(SHAPES[1])
      :gsub("= state end", "= state.state end")))))
    assert(rig.machine:switch())
    assert.same({ box = { inner = { 7 }, 1 }, z = { 2 } }, rig:ask "get")
  end)
end)

describe("a failed allocation in an upgrade #long", function ()
  for name, source in pairs { maps = ASK .. BOOK .. REWRITE:format "",
    tables = BOOK .. REWRITE:format "" } do
    for _, closes_first in ipairs { false, true } do
      it(("with %s in migrate%s leaves the old state or the right one"):format(
        name, closes_first and ", closing first," or ""), function ()
        local code, failures = code_of(Rig.file_of(source)), 0
        local function attempt(nth)
          local rig, hash = filled(100, 10), nil
          rig:run "make"
          rig:run "share"
          local before = contents(rig)
          local count = probe.fail_allocation(nth, function ()
            hash = prepare(rig, code, closes_first)
          end)
          if not hash then
            failures = failures + 1
            assert(closes_first or before == contents(rig), nth)
          end
          local after = hash and rig.machine:switch() and hash .. contents(rig)
          rig.machine:close()
          return after, count
        end
        local right, count = attempt(0)
        -- The first allocation is that of the handle.
        for nth = 2, count, helper.full and 1 or 3 do
          assert.equal(assert(right), attempt(nth) or right)
        end
        assert.is_true(failures > 10)
      end)
    end
  end
end)
