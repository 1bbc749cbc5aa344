-- SPDX-License-Identifier: MIT
--
-- What a service stores has limits, which its parts share fairly.

local Crowd = require "spec.services.crowd"
local Rig = require "spec.services.rig"
local core = require "raft.core"
local helper = require "spec.support.helper"
local raft = require "raft"
local random_value = require "spec.support.random_value"

local S, MIB = 1000 * 1000, 1024 * 1024
local ALL = [[
  S = service.new((require "raft.services"))
  function S.query:report() return self["service.report"](self) end
  function S.query:slices() return service.map(self, "slices") end
  function S.query:size(value) return service.size(value) end
  local args = require "raft.arguments"
  args.query(S, "size", { value = args.raw() })
]]

local function usage(rig, name)
  return rig:ask("report").usage[name or "bytes"]
end

-- Repeats a command until it is refused. Returns the count and the code.
local function fill(rig, command_of)
  for i = 1, 100000 do
    local result, code = rig:apply { command = command_of(i) }
    if result == nil then
      return i - 1, code
    end
  end
end

describe("the option bytes", function()
  local job = ("x"):rep(100000)

  it("refuses jobs, and leaves room for the other services", function()
    local rig = Rig.new(ALL, { bytes = "2MiB" })
    assert.same({ 20, "full" },
      { fill(rig, function() return { "put", "q", job } end) })
    assert.same({ 10, "full" },
      { fill(rig, function(i) return { "set", "k" .. i, job } end) })
    assert.same({ 10, "full" },
      { fill(rig, function(i) return { "acquire", "l" .. i, job, "1s" } end) })
    assert.same({ 2, "full" },
      { fill(rig, function(i) return { "permit", i .. job, 1, "1s" } end) })
    assert.is_string(rig:run("line.try", { "take", "r", "1s" }).ticket)
  end)

  it("lets a full service free space, and use it again", function()
    local rig = Rig.new(ALL, { bytes = 250000 })
    rig:run("put", "q", job)
    rig:run("set", "a", job)
    rig:run("set", "b", job)
    assert.same({ nil, "full" },
      { rig:run("transact", { set = { a = raft.null, c = job, d = job } }) })
    assert.equal(job, rig:ask("get", "a").value)
    assert.is_number(rig:run("transact", { set = { a = raft.null, c = job } }))
    assert.is_number(rig:run("set", "b", job))
    assert.is_true(rig:run("done", rig:run("take", "q", "1s").receipt))
    rig:run("delete", "b")
    rig:run("delete", "c")
    assert.same({ used = 0, limit = 250000 }, usage(rig))
  end)

  it("lets a state above a lowered limit shrink", function()
    local old, new = Rig.new(ALL), Rig.new(ALL, { bytes = 1000 })
    assert.equal(512 * MIB, usage(old).limit)
    old:run("set", "a", job)
    assert(new:restore(old))
    assert.is_number(new:run("set", "a", job:sub(2)))
    assert.same({ nil, "full" }, { new:run("set", "a", job) })
  end)

  it("belongs to a user's init", function()
    local source = ALL .. "function S:init(options) self.x = options.bytes end"
    local rig = assert(Rig.new(source, { bytes = "ten" }))
    assert.equal(512 * MIB, usage(rig).limit)
    assert.matches('"service.bytes"', rig:ask("report").warnings[1].text)
    rig = Rig.new(source, { bytes = 10, ["service.bytes"] = 5000 })
    assert.same({ 5000, {} }, { usage(rig).limit, rig:ask("report").warnings })
  end)

  it("counts a user's account, also one that an upgrade adds", function()
    local notes = [[function S:init() self.notes = {} end
      function S.command:add(text) %s table.insert(self.notes, text) end]]
    local old = Rig.new(notes:format "")
    local new = Rig.new(notes:format [[service.check_room(self, "notes", #text)
      service.add_bytes(self, "notes", #text)]] .. [[
      service.account(S, "notes", function(self)
        return #table.concat(self.notes)
      end)]], { bytes = 10 })
    old:run("add", "1234")
    assert(new:restore(old))
    assert.same({}, { new:run("add", "1234") })
    assert.same({ nil, "full" }, { new:run("add", "123") })
  end)

  it("counts what init stores, and never less than nothing", function()
    local rig = Rig.new(ALL .. [[
      function S:init() self.notes = "1234" end
      service.account(S, "notes", function(self) return #self.notes end)
      function S.command:clear() service.add_bytes(self, "notes", -99) end]])
    assert.equal(4, usage(rig).used)
    rig:run "clear"
    assert.equal(0, usage(rig).used)
  end)

  it("counts a dead job under its longer name", function()
    local rig = Rig.new(ALL)
    rig:run("put", "other", 1)
    local before = usage(rig).used
    local id = rig:run("put", "q", 1, { attempts = 1 })
    rig:run("take", "q", "1s")
    rig:pass(S)
    rig:run("done", id)
    assert.equal(before, usage(rig).used)
  end)

  it("counts what migrate has changed", function()
    local story = require "spec.ticks.story"
    local workshop = require "spec.support.workshop"
    local path = workshop.write [[
      local S = require("raft.service").new((require "raft.services"))
      function S:migrate(image)
        image.items.a = nil
        self:restore(image)
      end
      function S.query:bytes() return self._service.bytes end
      return S]]
    finally(function() os.remove(path) end)
    story.check(0, function(cluster)
      local client = cluster:client()
      client:propose { "set", "a", "value" }
      assert(cluster:upgrade(path))
      return client:query { "bytes" }
    end, { machine = "raft.services" })
  end)
end)

describe("timers and waiters", function()
  it("have a reserve for each kind and command", function()
    local crowd = Crowd.new(ALL, { timers = 32, waiters = 32 })
    local rig = crowd.rig
    assert.same({ 32, "too_many_timers" },
      { fill(rig, function(i) return { "permit", "u" .. i, 1, "1d" } end) })
    assert.same({ 2, "too_many_timers" },
      { fill(rig, function(i) return { "acquire", "l" .. i, 0, "1d" } end) })
    assert.same({ nil, "too_many_timers" },
      { rig:run("transact", { set = { a = 1, b = 1, c = 1 }, ttl = "1d" }) })
    assert.same({}, rig:ask("list").items)
    assert.is_number(rig:run("transact", { set = { a = 1 }, ttl = "1d" }))
    rig:run("set", "b", 1, "1d")
    assert.is_number(rig:run("set", "b", 2, "1d")) -- replaces its timer
    crowd:join_dead(32, { "take", "q", "1s" })
    assert.equal("too_many_waiters", crowd:join { "take", "r", "1s" }.code)
    assert.is_string(crowd:join { "acquire", "l1", 0, "1s" }.ticket)
  end)

  it("are shared by the permits of a high count, never early", function()
    local rig = Rig.new(ALL)
    for _ = 1, 1000 do
      assert.is_number(rig:run("permit", "a", 1000, "20s"))
      rig:idle(10000)
    end
    assert.is_true(usage(rig, "timers").used <= 33)
    local times = {} -- at which the permits come back
    for step = 1001, 3100 do
      while rig:ask("ready", { "permit", "a", 1000 - #times, "20s" }) do
        times[#times + 1] = step * 10000
      end
      rig:idle(10000)
    end
    assert.equal(1000, #times)
    for i, time in ipairs(times) do
      local late = time - i * 10000 - 20 * S
      assert.is_true(late >= 0 and late <= 20 * S / 64 + 20000, i)
    end
    assert.same({ 0, {} }, { usage(rig).used, rig:ask "slices", rig.next_tick })
  end)
end)

describe("sizes", function()
  it("are those of the encoding, or a byte more for a short text", function()
    local rig = Rig.new(ALL)
    local function check(value)
      local bytes = select(2, assert(core.encode(value)))
      local _, texts = bytes:gsub("[\161-\191]", "")
      local size = rig:ask("size", value)
      assert.is_true(size >= #bytes and size <= #bytes + texts)
    end
    for power = 0, 33 do
      for _, number in ipairs { 2 ^ power, 2 ^ power - 1, 2 ^ power + 0.5 } do
        check { number, -number, -number - 1 }
      end
    end
    for _, length in ipairs { 0, 15, 16, 31, 32, 255, 256, 65535, 65536 } do
      local list = {}
      for i = 1, length do
        list[i] = true
      end
      check { list, ("x"):rep(length), ("\255"):rep(length) }
    end
    helper.check(200, function(random)
      check(random_value.value(random, 2))
    end)
  end)

  it("let a list of 15,000 small numbers into the store", function()
    local list = {}
    for i = 1, 15000 do
      list[i] = 1
    end
    assert.is_number(Rig.new(ALL):run("set", "a", list))
  end)

  it("let in only the jobs and owners that can be read back", function()
    local rig, text = Rig.new(ALL), ("x"):rep(MIB - 84 - 5)
    assert.same({ nil, "too_large" }, { rig:run("put", "", text .. "x") })
    assert.is_number(rig:run("put", "", text))
    local answer = rig:run("line.try", { "take", "", "1s" })
    answer.result.attempt = 2 ^ 20
    assert.is_true(#select(2, core.encode(answer)) <= MIB)
    assert.same({ nil, "too_large" },
      { rig:run("acquire", "a", text .. "x", "1s") })
  end)
end)

describe("a topic", function()
  local function import(rig, count, value)
    for batch = 1, count / 1000 do
      local set = {}
      for i = 1, 1000 do
        set["import/" .. batch .. "/" .. i] = value
      end
      rig:run("transact", { set = set })
    end
  end

  local function kept(rig)
    return rig:ask "kept"
  end

  local STORE = [[S = service.new((require "raft.services.store"))
    function S.query:kept()
      local counters = self._service.topics.counters.changes
      return counters.last - counters.dropped
    end]]

  it("keeps a burst for its readers, and drops it bit by bit", function()
    local rig = Rig.new(STORE)
    import(rig, 15000, 1)
    rig.time = rig.time + 9 * S
    rig:run("set", "config/a", 1)
    local answer = rig:ask("events", "changes", "0-0", "config/")
    assert.same({ 1, false }, { #answer.events, answer.more })
    rig.time = rig.time + S
    rig:run("set", "config/a", 2)
    assert.equal(14902, kept(rig))
    for i = 1, 50 do
      rig:run("set", "config/a", i)
    end
    assert.equal(10000, kept(rig))
  end)

  it("drops about 1 MiB of a burst in one entry", function()
    local rig = Rig.new(STORE)
    for _ = 1, 100 do
      rig:run("set", "a", ("x"):rep(250000))
    end
    rig.time = rig.time + 10 * S
    import(rig, 1000, 1)
    assert.equal(1100 - 5, kept(rig))
    rig:run("set", "a", 1)
    assert.equal(1101 - 10, kept(rig))
  end)

  it("keeps at most 64 MiB of a burst", function()
    local rig, value = Rig.new(STORE), ("x"):rep(250000)
    for _ = 1, 280 do
      rig:run("set", "a", value)
    end
    assert.equal(268, kept(rig))
  end)
end)
