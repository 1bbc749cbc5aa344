-- SPDX-License-Identifier: MIT
--
-- A malformed call of a client is refused, and changes nothing.

local Rig = require "spec.services.rig"
local json = require "raft.internal.support.json"
local raft = require "raft"
local saved = require "raft.saved"
local workshop = require "spec.support.workshop"

local null, INVALID = raft.null, { nil, "invalid" }
local ARGS = 'local args = require "raft.arguments"\n'
local ALL = 'S = service.new((require "raft.services"))\n'

-- Returns the message with which a command is refused as 'invalid'.
local function refusal_of(rig, command)
  rig.index = rig.index + 1
  local result = assert(rig.machine:apply {
    { index = rig.index, time = rig.time, command = command } })[1]
  assert.equal("apply_failed", result.status, command[1])
  return (assert(result.value:match "^refused%(invalid%): (.*)", result.value))
end

local function with_ttl(ttl)
  return {
    { "set", "k", 1, ttl }, { "set", "k", 1, { ttl = ttl } },
    { "transact", { set = { k = 1 }, ttl = ttl } }, { "lease.grant", ttl },
    { "lease.renew", "id", ttl }, { "acquire", "a", "ann", ttl },
    { "acquire_slot", "b", "ann", ttl, 2 }, { "renew", "a", 1, ttl },
    { "campaign", "a", "ann", ttl }, { "reaffirm", "a", 1, ttl },
    { "put", "q", 1, { delay = ttl } }, { "take", "r", ttl },
    { "put_many", "q", {}, { delay = ttl } },
    { "take_many", "r", ttl, 1 }, { "extend", 1, 1, ttl },
    { "permit", "p", 1, ttl },
  }
end

describe("a built-in handler", function()
  local rig
  before_each(function()
    rig = assert(Rig.new "raft.services")
  end)

  it("has a form, as has each other one", function()
    rig = assert(Rig.new(ALL .. [[require "raft.records"
      local firing = require "raft.service.firing"
      local forms = require "raft.service.forms"
      function S.query:formless()
        local names = {}
        for _, handlers in ipairs { S.command, S.query, firing.command,
                                    firing.query } do
          for name, handler in pairs(handlers) do
            if not forms.of[handler] then names[#names + 1] = name end
          end
        end
        return names
      end]]))
    assert.same({ "formless" }, rig:ask "formless")
  end)

  it("refuses a duration without a unit, however large", function()
    for _, number in ipairs { 0.5, 30, 3600000, 1e12 } do
      local commands = with_ttl(number)
      table.insert(commands, { "claim_period", "a", "ann", number })
      for _, command in ipairs(commands) do
        assert.matches('such as "30s".*1%.10', refusal_of(rig, command))
        assert.matches("a unit", refusal_of(rig, { "line.try", command }))
        assert.same(INVALID, { rig:ask("ready", command) })
      end
    end
  end)

  it("takes 0, and a duration with a unit", function()
    for _, ttl in ipairs { 0, "3600us" } do
      rig = assert(Rig.new "raft.services")
      assert(rig:run("put_many", "r", { 1, 2 }))
      for _, command in ipairs(with_ttl(ttl)) do
        assert.is_nil((select(2, rig:apply { command = command })), command[1])
      end
    end
  end)

  it("refuses a missing or surplus argument, or an empty condition", function()
    assert(rig:run("set", "users/Anna", 1))
    for problem, commands in pairs {
      ["got no "] = { { "set", "users/Anna" }, { "set", "k", nil, "1s" },
        { "put", "q" }, { "set_max_length", "q" }, { "release", "a" },
        { "transact" }, { "delete_prefix", null }, { "renew", "a", 1 } },
      ["got more arguments"] = { { "done", 1, 2 }, { "timers.drop", {}, 1 },
        { "acquire", "a", "ann", "1h", 2 }, { "delete", "k", nil, nil, 1 } },
      ["a string in place"] = { { "delete_prefix", "users/Ann", "Lee/" } },
      ["got the field"] = { { "set", "users/Anna", 2, ttl = "1s" },
        { "delete", "users/Anna", revision = 9 },
        { "purge", "q", state = "delayed" }, { "revive", "q", job = 1 },
        { "timers.drop", kind = "expire" } },
      ["option revision"] = { { "delete", "users/Anna", { revision = 9 } } },
      ["at least one key"] = { { "delete", "users/Anna", { expect = {} } },
        { "transact", { expect = raft.map {}, set = { k = 2 } } } },
    } do
      for _, command in ipairs(commands) do
        assert.matches(problem, refusal_of(rig, command))
      end
    end
    assert.same(INVALID, { rig:ask("list", "users/", "users/A", 10) })
    assert.equal(1, rig:ask("get", "users/Anna").value)
  end)

  it("keeps the nulls and the size of a value, and deletes for null", function()
    local value = { null, { ttl = 30, expect = {} }, ("v"):rep(100000) }
    assert(rig:run("set", "k", value, null, null))
    assert.same(value, rig:ask("get", "k").value)
    assert(rig:run("set", "k", null))
    assert.same({ revision = 0 }, rig:ask("get", "k"))
  end)

  it("takes microseconds from an override with other arguments", function()
    rig = assert(Rig.new(ARGS .. [[S = require "raft.services.store"
      local set = S.command.set
      args.command(S, "set", { key = args.any() }, { seconds = args.any() },
        { remark = args.any() }, { more = args.any() })
      function S.command:set(key, seconds, remark, more)
        return set(self, key, { remark, more }, seconds * 1000000)
      end]]))
    assert(rig:run("set", "k", 30, 5, "x"))
    local item = rig:ask("get", "k")
    assert.same({ { 5, "x" }, rig.time + 30000000 }, { item.value, item.ends })
  end)
end)

local TIMED = ARGS .. [[
  local TTL = args.duration()
  args.command(S, "plan", { ttl = args.optional(TTL, 20000) },
    { steps = args.optional(args.list(args.object { pause = TTL })) })
  function S.command:plan(ttl) return ttl end
  function S.query:check(ttl) return args.check(TTL, ttl) end
]]

describe("a declared duration", function()
  it("needs a unit only if a client sends it", function()
    local rig = assert(Rig.new(TIMED))
    assert.matches("^ttl: .*a unit", refusal_of(rig, { "plan", 3600000 }))
    assert.matches("^pause: .*a unit", refusal_of(rig,
      { "line.try", { "plan", "1s", { { pause = 0 }, { pause = 50000 } } } }))
    assert.same({ 0, 1000000, 20000, 50000 }, { rig:run("plan", 0),
      rig:run("plan", "1s"), rig:run "plan", (rig:ask("check", 50000)) })
  end)
end)

describe("an empty answer", function()
  it("is a map where it is declared as one", function()
    local rig = assert(Rig.new(ARGS .. [[
      local MAP = args.map(args.string(), args.string())
      local NODES = args.answer(args.list(args.object { roles = MAP,
        tags = args.list(args.string()) }))
      function S:init() self.nodes = { { roles = {}, tags = {} } } end
      function S.query:roles() return {} end
      function S.query:nodes() return self.nodes end
      S.command.nodes, S.command.raw = S.query.nodes, S.query.nodes
      args.query(S, "roles", args.answer(MAP))
      args.query(S, "nodes", NODES)
      args.command(S, "nodes", NODES)]]))
    assert.equal("{}", json.encode(rig:ask "roles"))
    for _, nodes in ipairs { rig:ask "nodes", rig:run "nodes",
                             rig:run("line.try", { "nodes" }).result } do
      assert.equal('[{"roles":{},"tags":[]}]', json.encode(nodes))
    end
    assert.equal('[{"roles":[],"tags":[]}]', json.encode(rig:run "raw"))
  end)
end)

describe("saved steps with bare durations", function()
  local LOCK = { "acquire", "a", "ann", 20000 }
  local PLAN = { "line.try", { "plan", 30000000, { { pause = 1000000 } } } }
  local path

  before_each(function()
    path = workshop.write(Rig.file_of(ALL .. TIMED .. [[
      function S:init() self.planned = 0 end
      function S.command:plan(ttl, steps)
        if steps and self.locks.a then self.planned = ttl + steps[1].pause end
      end
      service.invariant(S, "short plans", function(self)
        return self.planned ~= 31000000
      end)]]))
  end)

  after_each(function()
    os.remove(path)
  end)

  it("still fail in a unit", function()
    local unit = saved.unit(raft.unit(path))
    assert(unit:propose(LOCK))
    assert.error_matches(function() unit:propose(PLAN) end, "short plans")
  end)

  it("still fail in lint", function()
    local report = assert(require("raft.lint").run { machine = path,
      checks_steps = true, steps = {
        { verb = "propose", value = LOCK, seed = 1 },
        { verb = "propose", value = PLAN, seed = 2 } } })
    assert.matches("short plans", report.finding.text)
  end)

  it("still fail in a scenario", function()
    local result = require("raft.drive").scenario { machine = path, steps = {
      { "propose", { "acquire", "a", "ann", 600000000 } }, { "propose", PLAN },
    } }:run()
    assert.matches("short plans", result.violation.text)
  end)
end)
