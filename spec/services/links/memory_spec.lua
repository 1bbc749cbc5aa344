-- SPDX-License-Identifier: MIT
--
-- A state is restored in about the memory that it had, whatever its tables look
-- like, and the nodes of a graph take little memory besides.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

local STEADY = require("raft.machine.semantics").SINCE.steady_length

-- Each fills the table 't' with about 'n' keys. 'k' is from 2 to 5.
local GAPLESS = {
  ["a ring buffer"] = "t.at = 1 for i = 1, n do t[i] = 0 end",
  ["an index 0"] = "for i = 0, n do t[i] = i end",
  ["a grid"] = "for y = -k, n / 64 do t[y] = {}"
    .. " for x = 0, 64 do t[y][x] = 0 end end",
  ["a cycle"] = "for i = 1, n do t[i] = i % k == 0 and t or i end t.at = 1",
}
local GAPPED = {
  ["a set"] = "for i = 1, n do t[i] = true end"
    .. " for i = 1, n, k + 1 do t[i] = nil end",
  ["a sparse list"] = "for i = 1, n do t[i] = i end"
    .. " for i = 2, k do t[n * i - 1] = i end",
  ["a queue"] = "for i = 1, n do t[i] = i end for i = 1, k do t[i] = nil end",
  ["scattered ids"] = "for i = 1, n do t[i * k * 3] = i end",
  ["a cycle with holes"] = "for i = 1, n do t[i] = i % k == 0 and t or i end"
    .. " t[1], t[7] = nil, nil",
}

-- Each has the top of a file, its init, and where it makes the table 't'.
local ADD = "local t = {} self.all[at] = t"
local PLACES = {
  { name = "a tree", "", "", ADD },
  { name = "a tree with a map", "", "self.map = service.compact()", ADD },
  { name = "a shared table", "", "self.same = self.all", ADD },
  { name = "a graph", "", "self.all.all = self.all", ADD },
  { name = "variables", "local ALL = {} for at = 1, 32 do ALL[at] = {} end", "",
    "local t = ALL[at]" },
}
local TABLES = 32
local SLACK_BYTES = 64 * 1024

local function open(source, semantics, memory)
  return Rig.of(assert(workshop.open(Rig.file_of(source),
    { semantics = semantics, memory = memory, no_credit = true })))
end

local function run(rig, ...)
  local result, message = rig:run(...)
  assert.is_nil(message)
  return result
end

-- Returns the bytes of TABLES such tables, as Lua itself lays them out.
local function bytes_of(shape, n, k)
  local fill = assert((rawget(_G, "loadstring") or load)(
    "local t, n, k = ... " .. shape))
  local all = {}
  collectgarbage()
  collectgarbage()
  local before = collectgarbage "count"
  for at = 1, TABLES do
    all[at] = {}
    fill(all[at], n, k)
  end
  collectgarbage()
  return math.floor((collectgarbage "count" - before) * 1024 / #all * TABLES)
end

-- Fills a machine, and restores it in one that has a tenth more memory.
local function check_restore(random, place, shape, semantics, is_full)
  local source = ([[%s function S:init() self.all = {} %s end
    function S.command:add(at, n, k) %s %s end]])
    :format(place[1], place[2], place[3], shape)
  local n, k = random:integer(8100, 8192), random:integer(2, 5)
  if is_full then
    n = 8192 -- one more key doubles the hash part
  end
  local first = open(source, semantics)
  local memory = first.machine:status().peak + SLACK_BYTES
    + math.floor(1.1 * bytes_of(shape, n, k))
  for at = 1, TABLES do
    run(first, "add", at, n, k)
  end
  local second = open(source, semantics, memory)
  assert.same({ true, place.name }, { second:restore(first), place.name })
  assert.is_true(second.machine:status().bytes <= memory, place.name)
  assert.equal(first.machine:digest(), second.machine:digest())
  if is_full and semantics >= STEADY and place[1] == "" then
    second:upgrade(source)
  end
  first.machine:close()
  second.machine:close()
end

local function check_anywhere(shape, semantics)
  helper.check(1, function(random)
    check_restore(random, PLACES[random:integer(1, #PLACES)], shape, semantics)
  end)
end

describe("a restore needs about the memory of the state #slow", function()
  for _, place in ipairs(PLACES) do
    it("for ring buffers in " .. place.name, function()
      helper.check(1, function(random)
        check_restore(random, place, GAPLESS["a ring buffer"], STEADY, true)
      end)
    end)
  end

  for name, shape in pairs(GAPLESS) do
    it("for " .. name .. ", under older semantics too", function()
      check_anywhere(shape, STEADY - 1)
    end)
  end

  for name, shape in pairs(GAPPED) do
    it("for " .. name, function()
      check_anywhere(shape, STEADY)
    end)
  end

  it("for the values of a compact map that becomes plain", function()
    local ring = GAPLESS["a ring buffer"]
    local source = [[function S:init() self.self = self end
      function S.command:add(at, n) local t = {} ]] .. ring .. [[
        self.map = self.map or service.compact()
        self.map[at] = t
      end
      function S.query:kind() return type(self.map) end]]
    local first = open(source)
    -- Lua 5.1 does not collect garbage when it reaches the limit.
    local times = _VERSION == "Lua 5.1" and 3 or 1.4
    local rig = open(source, nil, first.machine:status().peak + SLACK_BYTES
      + math.floor(times * bytes_of(ring, 8192)))
    for at = 1, TABLES do
      run(first, "add", at, 8192)
    end
    assert(rig:restore(first))
    rig:upgrade(source)
    assert.equal("table", (rig:ask "kind"))
  end)
end)

-- In the hash part, each of these lists has a lesser length than in an array.
describe("Lua's own length of a list with a hole stays as it was", function()
  local SOURCE = [[function S:init() end
    function S.command:make() local t = { at = 1 } self.t = t %s end
    function S.command:length()
      if self.t[2] then self.t[2] = nil end
      return #self.t
    end]]

  for name, fill in pairs {
    ["a tree"] = "t[1] = 1 for i = 3, 16 do t[i] = i end",
    ["a graph"] = "t[1] = t for i = 3, 16 do t[i] = i end",
  } do
    it("after the restore of " .. name .. " under older semantics", function()
      local rig = open(SOURCE:format(fill), STEADY - 1)
      run(rig, "make")
      assert(rig:restore(rig))
      assert.equal(1, run(rig, "length"))
    end)
  end

  it("after a restore without rollback", function()
    local rig = open(workshop.NO_ROLLBACK
      .. SOURCE:format "t[1] = 1 for i = 3, 16 do t[i] = i end")
    run(rig, "make")
    assert(rig:restore(rig))
    assert.equal(1, run(rig, "length"))
  end)

  it("if it gets its hole after an upgrade to older semantics", function()
    local source = SOURCE:format "for i = 1, 16 do t[i] = i end"
    local rig = open(source, STEADY - 1)
    run(rig, "make")
    rig:upgrade(source, nil, STEADY - 1)
    assert.equal(1, run(rig, "length"))
  end)
end)

describe("the nodes of a graph", function()
  it("take less memory than the state, in a snapshot and a restore", function()
    local source = [[function S:init() self.last = {} end
      function S.command:add()
        for id = 1, 1000 do
          self.last.next = { id = id, previous = self.last, next = false }
          self.last = self.last.next
        end
      end]]
    local first, second = open(source), open(source)
    for _ = 1, 30 do
      run(first, "add")
    end
    local bytes = first.machine:status().bytes
    assert(second:restore(first))
    assert.is_true(first.machine:status().peak < 2 * bytes)
    assert.is_true(second.machine:status().peak < 2 * bytes)
  end)
end)

describe("a restore", function()
  it("frees the compact maps that it replaces before it fills others",
    function()
      local source = [[function S:init() self.map = service.compact() end
        function S.command:add(at) self.map[at] = ("x"):rep(1000) end]]
      local rig = open(source, nil, 64 * 2 ^ 20)
      for at = 1, 6000 do
        run(rig, "add", at)
      end
      local other = open(source, nil, 64 * 2 ^ 20)
      assert(other:restore(rig))
      local peak = other.machine:status().peak
      assert(other:restore(rig))
      assert.is_true(other.machine:status().peak < 1.05 * peak)
    end)
end)
