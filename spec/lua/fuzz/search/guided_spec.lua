-- SPDX-License-Identifier: MIT
--
-- The search that luaraft sim runs: what it finds, what it must not send to a
-- correct machine, and when it ends.

local constants = require "spec.support.constants"
local files = require "spec.lua.harness.unit.files"
local search = require "raft.internal.fuzz.search"
local tables = require "raft.internal.support.tables"

local function run(text, steps)
  return tables.copy(search.run { seed = 1, sandbox = true,
    search_steps = steps, machine = files.service(
      'local args = require "raft.arguments"\n' .. text) })
end

local HOLDS = [[
  service.invariant(S, "holds", function(self) return not self.is_wrong end)]]

local function assert_passes(text, steps)
  local report = run(text .. HOLDS, steps)
  assert.same({ "steps" }, { report.ended, report.remark })
  return report
end

describe("the guided search #slow", function()
  after_each(files.remove)

  it("takes from a record what no answer carries, alike in each Lua", function()
    local report = run([[
      require("raft.records").define(S, "doors", {})
      function S.command:build()
        self.doors:put { code = math.random(1e9), turns = 0 }
      end
      args.command(S, "turn", { id = args.integer() }, { pin = args.integer() })
      function S.command:turn(id, pin)
        local door = self.doors:get(id)
        if not door or door.code ~= pin then self:refuse "wrong" end
        door.code, door.turns = math.random(1e9), door.turns + 1
        self.doors:put(door)
        self.is_wrong = door.turns == 4
      end]] .. HOLDS, 2000)
    assert.same({ "failure", 14 }, { report.ended, report.calls })
  end)

  it("returns to the rare states of a plain machine", function()
    local report, searched = search.run { seed = 1, sandbox = true,
      search_steps = 6000,
      machine = files.machine [[
        local M = {}
        M.__index = M
        function M.new() return setmetatable({ right = 1 }, M) end
        function M:apply(digit)
          self.right = digit == self.right % 4 + 1 and self.right + 1 or 1
          assert(self.right < 10)
        end
        function M:snapshot() return { right = self.right } end
        function M:restore(state) self.right = state.right end
        function M.commands(random) return random(4) end
        return M]] }
    local runner = searched.runner
    assert.equal("failure", report.ended)
    runner:replay(runner.steps)
    runner:close()
    assert.equal("error", runner.failure.kind)
  end)

  -- Each wrong digit leads back to the first of ten stages.
  local function lock(stages, field)
    return stages .. ([[
      function S:init() self.lock = { FIELD = stage(1) } end
      args.command(S, "turn", { digit = args.enum { "n", "e", "s", "w" } })
      function S.command:turn(digit)
        local at = 1
        while self.lock.FIELD ~= stage(at) do at = at + 1 end
        local is_right = digit == ("nwsenesww"):sub(at, at)
        self.lock.FIELD = stage(is_right and at + 1 or 1)
        self.is_wrong = is_right and at == 9
      end]]):gsub("FIELD", field) .. HOLDS
  end

  local LITERALS = [=[
    local function stage(at)
      return (select(at, "in-review", "in review", "tier1", 'won\'t', "A", "B",
        "\195\169", [[x.y]], "4", "done!"))
    end ]=]

  for name, text in pairs {
    ["literals of any spelling"] = lock(LITERALS, "stage"),
    ["a field with a digit"] = lock(LITERALS, "stage1"),
    ["the computed choices of a schema"] = lock([[
      local function stage(at) return "tier" .. at end
      local all = {}
      for at = 1, 10 do all[at] = stage(at) end
      require("raft.records").define(S, "unused",
        { schema = { stage = args.enum(all) } }) ]], "stage"),
  } do
    it("tells states apart by " .. name, function()
      assert.equal("failure", run(text, 1500).ended)
    end)
  end

  it("takes an argument from a constant in the state", function()
    assert.equal("failure", run([[
      function S:init() self.items = { { code = "sku-17" } } end
      args.command(S, "buy", { what = args.string() })
      function S.command:buy(what)
        if what ~= self.items[1].code then self:refuse "unknown" end
        self.is_wrong = true
      end]] .. HOLDS, 100).ended)
  end)

  it("stays within declared ranges", function()
    assert_passes([[
      local apply = S.apply
      function S:init() self.sizes = { 4, 8, 5.5, -6 } end
      args.command(S, "set", { size = args.integer { min = 5, max = 7 } })
      function S.command:set(size) self.size = size end
      function S:apply(command, entry)
        assert(command[2] == 5 or command[2] == 6 or command[2] == 7)
        return apply(self, command, entry)
      end]], 200)
  end)

  it("neither changes nor repeats a generator's unique ids", function()
    assert_passes([[
      local last = 0
      function S.commands() last = last + 1; return { "add", last } end
      function S:init() self.id = 0 end
      function S.command:add(id) self.is_wrong, self.id = id <= self.id, id end
    ]], 500)
  end)

  it("keeps the order of a generator that follows a plan", function()
    assert_passes([[
      local is_open = false
      function S.commands()
        is_open = not is_open
        return { is_open and "open" or "shut" }
      end
      function S.command:open() self.is_wrong, self.on = self.on, true end
      function S.command:shut() self.is_wrong, self.on = not self.on, false end
    ]], 500)
  end)

  it("sends no id that a generator has kept from an earlier round", function()
    assert_passes([[
      local ids = {}
      function S.commands(random, earlier)
        ids[#ids + 1] = earlier "open"
        return ids[1] and random(2) == 1 and { "use", ids[#ids] } or { "open" }
      end
      function S:init() self.last = 0 end
      function S.command:open() self.last = self.last + 1; return self.last end
      function S.command:use(id) self.is_wrong = id > self.last end
    ]], 500)
  end)

  it("runs no timer early", function()
    assert_passes([[
      function S.command:take()
        self.ends = self:time() + 10000000
        self:after("10s", "expire")
      end
      function S.timer:expire()
        self.is_wrong = self:time() < self.ends
        if math.random(2) == 1 then self:after("0s", "renew") end
      end
      S.timer.renew = S.command.take
    ]], 200)
  end)

  it("reads odd values, and tells which timers have run", function()
    local report = assert_passes([[
      function S.command:go()
        self.odd = { last_tag = 1, key = {}, indexes = {},
          rows = { { id = 0 / 0 }, { id = {} }, 7 } }
        self.far = { math.huge, -math.huge, 0 / 0 }
        self:after("1s", "ring")
      end
      function S.timer:ring() end]], 200)
    assert.is_true(report.succeeded.timer.ring > 0)
  end)

  it("counts a success once, although it restores its state", function()
    local count = assert_passes([[
      function S.command:go() self.n = (self.n or 0) + 1 end
    ]], 200).succeeded.command.go
    assert.is_true(count > 100 and count <= 200, count)
  end)

  it("ends at a Lua error", function()
    local report = run "function S.command:go() return self.x.y end"
    assert.same({ "failure", "error" },
      { report.ended, report.runner.failure.kind })
  end)

  it("ends once nothing new turns up", function()
    assert.equal("stale", run "function S.command:go() end".ended)
  end)

  for name, text in pairs {
    handler = "function S.command:go() spin() end",
    invariant = 'service.invariant(S, "slow", spin)',
    generator = 'function S.commands() spin(); return { "idle" } end',
  } do
    it("counts the work of a slow " .. name, function()
      finally(constants.lower("raft.internal.fuzz.search", "WORK", 9500000,
        200000))
      local report = run([[
        local function spin() for _ = 1, 5e5 do end end
        function S.command:idle() end ]] .. text)
      assert.equal("work", report.ended)
      assert.is_true(report.calls < 100)
    end)
  end

  for name, text in pairs {
    ["a large call"] = [[
      args.command(S, "go",
        { all = args.list(args.boolean(), { min = 200, max = 200 }) })]],
    ["many small rows"] = [[
      function S.command:fill()
        self.all = {}
        for i = 1, 2000 do self.all[i] = 0 end
      end]],
    ["sorting many keys"] = [[
      local all = {}
      for i = 1, 20000 do all[-i] = true end
      service.invariant(S, "sorts", function() pairs(all) end)]],
    ["many handlers"] = "for i = 1, 800 do S.query['q' .. i] = print end",
  } do
    it("counts the work of " .. name, function()
      finally(constants.lower("raft.internal.fuzz.search", "WORK", 9500000,
        200000))
      local report = run(text .. " function S.command:go() end")
      assert.equal("work", report.ended)
      assert.is_true(report.calls < 100, report.calls)
    end)
  end

  it("finds the odd one among many rows of init", function()
    local report = run([[
      function S:init()
        self.seats = {}
        for i = 1, 500 do
          self.seats["s" .. i] = { step = "free", is_vip = i == 317 }
        end
      end
      function S.command:hold(seat)
        local row = self.seats[seat]
        if not row or row.step ~= "free" then self:refuse "wrong" end
        row.step, self.is_wrong = "held", row.is_vip
      end]] .. HOLDS, 100)
    assert.equal("failure", report.ended)
  end)

  it("makes each of many commands succeed #full", function()
    local report = run [[
      for i = 1, 100 do
        S.command["open" .. i] = function(self, name)
          self[i .. name] = true
        end
        S.command["close" .. i] = function(self, name)
          if not self[i .. name] then self:refuse "closed" end
          self[i .. name] = nil
        end
      end]]
    for i = 1, 100 do
      assert.truthy(report.succeeded.command["close" .. i], i)
    end
  end)

  it("says that a state is too large to read", function()
    assert.is_true(assert_passes([[
      function S:init() self.text = ("x"):rep(70000) end
      function S.command:go() end]], 50).is_too_large)
  end)
end)
