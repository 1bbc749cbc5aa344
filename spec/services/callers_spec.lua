-- SPDX-License-Identifier: MIT
--
-- raft.callers: who may read which events.

local bank = require "spec.services.bank"
local files = require "spec.lua.harness.unit.files"
local raft = require "raft"
local version = require "raft.internal.member.upgrade.version"

teardown(files.remove)

local ANN, BOB = { caller = "ann" }, { caller = "bob" }

local function cents_of(events)
  local list = {}
  for i, event in ipairs(events) do
    list[i] = event.value.cents
  end
  return list
end

local function open_bank(code)
  local unit = raft.unit(files.machine(bank.with(code or "")))
  finally(function() unit:close() end)
  for id, owner in ipairs { ANN, BOB } do
    assert(unit:propose({ "open" }, owner))
    assert(unit:propose({ "deposit", id, id * 10 }, owner))
  end
  return unit
end

-- Runs fn(cluster, ann, bob, boss). Ann has account 1, and Bob account 2.
local function run(code, fn, options)
  local result = raft.scenario { machine = files.machine(bank.with(code)),
    machine_options = options, run = function(cluster)
      local ann, bob = cluster:client(1, ANN), cluster:client(1, BOB)
      ann:propose { "open" }
      bob:propose { "open" }
      fn(cluster, ann, bob, cluster:client { caller = "boss" })
    end }:run { seed = 1 }
  assert(result.ok, result.violation and result.violation.text)
  return result
end

local function watch(client, topic)
  local seen = {}
  return seen, client:watch(topic, { after = "0-0" }, function(event)
    seen[#seen + 1] = event
  end)
end

describe("the rules of raft.callers", function()
  it("show events to their owner and to auditors", function()
    local unit = open_bank()
    assert.same({ 10 }, cents_of(unit:events("ledger", ANN)))
    assert.same({ 20 }, cents_of(unit:events("ledger", BOB)))
    assert.same({}, unit:events "ledger")
    assert(unit:propose({ "appoint", "bob", true }, { caller = "boss" }))
    unit:restart()
    assert.same({ 10, 20 }, cents_of(unit:events("ledger", BOB)))
    assert.equal(2, #unit:events("audit", BOB))
  end)

  it("refuse a topic before they look at the position", function()
    local unit = open_bank()
    assert.same({ nil, "you may not read this topic", "denied",
      { refused = true } }, { unit:query({ "events", "audit", "9-9" }, ANN) })
    assert.equal("you need a certificate",
      (select(2, unit:query { "events", "audit" })))
  end)

  it("of all parts must agree, and take no name from the user", function()
    local unit = open_bank [[
      callers.restrict_topics(service.new(), function() end) -- no part
      Bank = service.new(Bank)
      Bank.callers, Bank.restrict_events = "mine", "mine"
      callers.restrict_events(Bank, function(_, _, value)
        return value.cents > 10
      end)]]
    assert.same({}, unit:events("ledger", ANN))
    assert.same({ 20 }, cents_of(unit:events("ledger", BOB)))
  end)

  it("pass many hidden events in several answers", function()
    local unit = open_bank [[
      function Bank.command:flood()
        for _ = 1, 5 do
          self:publish("ledger", { account = 2, ("x"):rep(100000) })
        end
      end]]
    assert(unit:propose { "flood" })
    assert(unit:propose({ "deposit", 1, 11 }, ANN))
    local _, answer = unit:query({ "events", "ledger", "0-0" }, ANN)
    assert.is_true(answer.more)
    assert.same({ 10, 11 }, cents_of(unit:events("ledger", ANN)))
  end)

  it("let no prefix find out the keys of hidden events", function()
    local unit = open_bank [[
      function Bank.command:flood()
        for _ = 1, 5 do
          self:publish("ledger", { account = 2, key = "a", ("x"):rep(100000) })
        end
      end]]
    assert(unit:propose { "flood" })
    assert.same({ assert(unit:query({ "events", "ledger", "0-0", "a" }, ANN)) },
      { unit:query({ "events", "ledger", "0-0", "b" }, ANN) })
  end)

  it("hide what they fail at, and warn", function()
    local result = run([[
      callers.restrict_events(Bank, function(_, _, value)
        return assert(value.cents ~= 13, "a secret")
      end)
      callers.restrict_topics(Bank, function(self)
        return self:caller() ~= "bob" or self:publish("ledger", 1)
      end)]], function(_, ann, bob)
      for cents = 12, 14 do
        ann:propose { "deposit", 1, cents }
      end
      local question = { "events", "ledger", "0-0" }
      assert.same({ 12, 14 }, cents_of(ann:query(question).events))
      assert.equal("you may not read this topic",
        (select(2, bob:try("query", question))))
    end)
    local texts = ""
    for _, warning in ipairs(result.warning_details) do
      texts = texts .. warning.text .. "\n"
    end
    -- After a tail call, the assert of LuaJIT adds the place of an outer call.
    assert.matches("Lua error in a rule for the topic ledger: %S* ?a secret",
      texts)
    assert.matches("ledger: publish: expected a command", texts)
    assert.matches("events were hidden", texts)
  end)

  it("end an answer when they run out of steps #once #slow", function()
    local source = 'require("raft.atomic").limit(100000)\n' .. bank.with [[
      callers.restrict_events(Bank, function(self, _, value)
        self.auditors.ann = true -- is undone
        while value.cents == 13 do end
        return true
      end)]]
    local result = raft.scenario { machine = files.machine(source),
      run = function(cluster)
        local ann = cluster:client(ANN)
        ann:propose { "open" }
        for cents = 12, 14 do
          ann:propose { "deposit", 1, cents }
        end
        local first = ann:query { "events", "ledger", "0-0" }
        assert.same({ { 12 }, true }, { cents_of(first.events), first.more })
        assert.same({ 14 },
          cents_of(ann:query { "events", "ledger", first.position }.events))
        assert.is_nil((ann:try("query", { "events", "audit" })))
        assert.equal("you need a certificate",
          (select(2, cluster:client():try("query", { "events", "audit" }))))
      end }:run { seed = 1 }
    assert.is_nil(result.violation)
    assert.matches("a rule for the topic ledger: [^\n]*steps",
      table.concat(result.warnings, "\n"))
  end)

  it("are checked where they are given", function()
    for code, message in pairs {
      ["callers.restrict_events(Bank)"] = "a service and a function",
      ["callers.restrict_topics({}, print)"] = "a service and a function",
      ['callers.test_as(Bank, "ann")'] = "a service and a list of names",
      ["callers.test_as(Bank, { 1 })"] = "names of at most 63 bytes",
      ["function Bank.init() callers.restrict_topics(Bank, print) end"]
        = "a call at the top",
    } do
      assert.error_matches(function() open_bank(code) end,
        "lua:%d+: callers%.[a-z_]+: expected " .. message)
    end
  end)

  it("are stored only with a service that requires them", function()
    local function stored(path)
      local machine = raft.core.machine_open { machine = path, sandbox = true }
      local sources = version.decode(machine:code()).sources
      machine:close()
      return sources["raft.callers"]
    end
    assert.is_nil(stored(files.service ""))
    assert.is_string(stored(files.machine(bank.SOURCE)))
  end)
end)

describe("a running watch", function()
  it("shares no answer with the equal watch of another caller", function()
    run("", function(cluster, ann, bob)
      local of_ann, of_bob = {}, {}
      for i = 1, 50 do -- more than the machine takes at once
        of_ann[i], of_bob[i] = watch(ann, "ledger"), watch(bob, "ledger")
      end
      cluster:sleep "1s"
      ann:propose { "deposit", 1, 10 }
      cluster:sleep "1s"
      cluster:crash(cluster:leader())
      bob:propose { "deposit", 2, 20 }
      cluster:sleep "5s"
      for i = 1, 50 do
        assert.same({ 10 }, cents_of(of_ann[i]))
        assert.same({ 20 }, cents_of(of_bob[i]))
      end
    end)
  end)

  for name, code in pairs { ["with a wake"] = "",
    ["without a wake"] = "function Bank.wake() end" } do
    it("gets nothing after its right is withdrawn " .. name, function()
      run(code, function(cluster, ann, bob, boss)
        boss:propose { "appoint", "bob", true }
        local ledger, audit, call = watch(bob, "ledger"), watch(bob, "audit")
        ann:propose { "deposit", 1, 10 }
        cluster:sleep "1s"
        boss:propose { "appoint", "bob", false }
        cluster:sleep "1s"
        assert.equal(code == "", call:is_done())
        ann:propose { "open" }
        ann:propose { "deposit", 1, 11 }
        bob:propose { "deposit", 2, 20 }
        cluster:sleep "1s"
        assert.same({ 10, 20 }, cents_of(ledger))
        assert.equal(2, #audit)
        assert.equal("denied", (select(3, call:try())))
      end)
    end)
  end

  it("obeys a rule that an upgrade adds", function()
    local closed = bank.with "callers.restrict_topics(Bank, function() end)"
    run("", function(cluster, ann)
      local _, call = watch(ann, "ledger")
      cluster:sleep "1s"
      assert(cluster:upgrade(files.machine(closed)))
      assert.equal("denied", (select(3, call:try())))
    end)
  end)

  it("passes hidden events that are then dropped, and rests", function()
    local result = run("", function(cluster, ann, bob)
      local seen = watch(ann, "ledger")
      for _ = 1, 10 do
        bob:propose { "deposit", 2, 20 }
        cluster:sleep "200ms"
      end
      cluster:sleep "2s"
      ann:propose { "deposit", 1, 10 }
      cluster:sleep "1s"
      assert.same({ 10 }, cents_of(seen))
    end, { keep = { events = 2 } })
    assert.is_true(result.invoked < 40) -- 13 commands, and a query for each
  end)
end)
