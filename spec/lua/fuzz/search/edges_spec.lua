-- SPDX-License-Identifier: MIT
--
-- The edges that a search tries once it is stale: constants of the source, the
-- last moment of a timer, and high counts.

local Edges = require "raft.internal.fuzz.search.edges"
local constants = require "spec.support.constants"
local files = require "spec.lua.harness.unit.files"
local literals = require "raft.internal.fuzz.static.literals"
local search = require "raft.internal.fuzz.search"
local tables = require "raft.internal.support.tables"

describe("the literals of a source", function()
  it("are the compared numbers, also through a name", function()
    assert.same({ 49, 50, 51, 6, 7, 8 }, literals.compared([[
      local LOW, HIGH, UNUSED = 2, 7, 90 -- a > 20
      return a >= 50 or HIGH < a or a == LOW or a > 1e12 or a + 30]]).limits)
  end)

  it("are the words by the name that is compared with them", function()
    assert.same({ speed = { "fast", "slow" } }, literals.compared([[
      local SLOW = "slow"
      return speed == 'fast' or SLOW ~= speed or f "other"]]).words)
  end)

  it("are the whole codes of refusals", function()
    assert.same({ { code = "a", line = 1 }, { code = "b", line = 2 } },
      literals.refusals [[self:refuse "a" -- self:refuse "c"
        self:refuse("b", "why") self:refuse("no_" .. x) self:refuse(code)]])
  end)
end)

describe("the edges of a search", function()
  it("give up the numbers from the largest in a sequence", function()
    local edges = Edges.new { commands = { text = "return a > 9 or a > 50" } }
    assert.is_nil(edges:give_up { {} })
    assert.same({ {} }, edges:give_up { { edge = 9 }, {}, { edge = 50 } })
    assert.same({ 8, 9, 10, 49 }, edges.literals.limits)
  end)
end)

describe("a search that tries edges #slow", function()
  local guided, restores = "raft.internal.fuzz.search.guided", nil

  local function run(text)
    return tables.copy(search.run { seed = 1, sandbox = true,
      machine = files.service('local args = require "raft.arguments"\n' .. text
        .. [[

        service.invariant(S, "ok", function(s) return not s.is_wrong end)]]) })
  end

  before_each(function()
    restores = { constants.lower(guided, "STALE_STEPS", 1200, 150),
      constants.lower(guided, "STALE_STEPS_PER_FEATURE", 45, 0),
      constants.lower(guided, "NAMES_STEPS", 600, 50),
      constants.lower(guided, "EDGES_SPAN", 1000000, 200000),
      constants.lower("raft.internal.fuzz.search", "WORK", 9500000, 600000) }
  end)

  after_each(function()
    files.remove()
    for _, restore in ipairs(restores) do
      restore()
    end
  end)

  for name, text in pairs {
    ["a number of the source"] = [[
      function S.command:pay(amount) self.is_wrong = amount == 5000 end]],
    ["a word of the source"] = [[
      function S.command:send(speed) self.is_wrong = speed == "express" end]],
    ["the last moment of a timer"] = [[
      function S.command:go()
        local left = service.time_left(self, "ring", 1)
        if not left then return self:after("2h", "ring", 1) end
        self.is_wrong = 1e3 < left and left < 1e6
      end
      function S.timer:ring() end]],
    ["a high count"] = [[
      function S:init() self.n = 0 end
      function S.command:go() self.n = self.n + 1 end
      function S.command:check() self.is_wrong, self.n = self.n > 90, 0 end]],
  } do
    it("finds a bug at " .. name .. ", after the usual steps", function()
      local restore = constants.lower(guided, "EDGES_SPAN", 200000, 0)
      local without = run(text)
      restore()
      local with = run(text)
      assert.same({ "stale", "failure" }, { without.ended, with.ended })
      assert.is_true(with.calls > without.calls)
    end)
  end

  it("takes no status for a name, and keeps to declared ranges", function()
    assert.equal("stale", run([[
      local apply = S.apply
      args.command(S, "take", { name = args.string() },
        { n = args.integer { min = 1, max = 9 } })
      function S.command:take(name) self.state = name end
      function S:apply(command, entry)
        self.is_wrong = self.state == "free" or command[3] > 9
        return apply(self, command, entry)
      end]]).ended)
  end)

  it("guesses no number that may be too large for a loop", function()
    assert.equal("stale", run([[
      function S.command:mint(count) self.is_wrong = count >= 100000 end
    ]]).ended)
  end)

  it("ends early although an edge has made the state large", function()
    local restore = constants.lower("raft.internal.fuzz.search", "WORK", 600000,
      9500000)
    finally(restore)
    local report = run([[
      function S.command:fill(n)
        self.all = {}
        for i = 1, n == 300 and 90000 or 0 do self.all[i] = false end
      end]])
    assert.same({ "stale", true }, { report.ended, report.is_too_large })
  end)

  describe("with an invariant that exceeds its limit", function()
    local function run_slow(text)
      return run(text .. [[

        service.invariant(S, "slow", function(s)
          while s.is_large do end
        end)]])
    end

    it("only remarks on a number of the source", function()
      local report = run_slow [[
        function S.command:buy(count) self.is_large = count == 5000 end]]
      assert.not_equal("failure", report.ended)
      assert.matches("left out a large state", report.remark)
    end)

    it("only remarks on a high count", function()
      local report = run_slow [[
        function S:init() self.n = 0 end
        function S.command:go() self.n = self.n + 1 end
        function S.command:check() self.is_large, self.n = self.n > 90, 0 end]]
      assert.not_equal("failure", report.ended)
      assert.matches("left out a large state", report.remark)
    end)

    it("fails if the state needs no large number", function()
      assert.equal("failure", run_slow([[
        function S.command:send(speed)
          self.is_large = speed == "express"
        end]]).ended)
    end)
  end)

  it("repeats no call of a generator", function()
    assert.equal("stale", run([[
      function S.commands(random) return { "add", random(1e9) } end
      function S:init() self.n = 0 end
      function S.command:add(id)
        self.is_wrong, self.id, self.n = id == self.id, id, self.n + 1
      end]]).ended)
  end)

  it("goes on while only some commands have succeeded", function()
    local never = 'function S.command:never() self:refuse "no" end '
    local report = run(never .. "function S.command:go() end")
    assert.same({ "work", "no" }, { report.ended, (next(report.refusals)) })
    assert.equal("stale", run(never).ended)
  end)

  it("tries keys for a parameter that has had no success", function()
    assert.equal("failure", run([[
      function S:init()
        self.all = { [7001] = {}, [7002] = {}, [7003] = {} }
        for i = 1, 26 do self.all[7001]["n" .. string.char(96 + i)] = 0 end
      end
      local ID = args.integer { min = 1 }
      args.command(S, "go", { a = ID }, { b = ID }, { c = ID })
      function S.command:go(a, b, c)
        local all = self.all
        if not (all[a] and all[b] and all[c]) then self:refuse "unknown" end
        self.is_wrong = true
      end]]).ended)
  end)
end)
