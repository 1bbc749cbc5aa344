-- SPDX-License-Identifier: MIT
--
-- Tests raft.leases: leases in a user's service, and how tests search one.

local Cluster = require "spec.real.cluster"
local Parameters = require "raft.internal.fuzz.search.parameters"
local Rig = require "spec.services.rig"
local files = require "spec.lua.harness.unit.files"
local input = require "raft.internal.support.input"
local raft = require "raft"
local random = require "raft.internal.support.random"
local search = require "raft.internal.fuzz.search"
local sim_command = require "spec.support.sim_command"
local workshop = require "spec.support.workshop"

local SHARDS, WORKER = assert(input.read "docs/services.md")
  :match "\n## Leases\n.-```lua\n(.-)```.-```lua\n(.-)```"

local function code_of(_, _, code)
  return code
end

describe("a service with leases", function()
  local unit

  -- Opens the guide's service, with further lines.
  local function open(lines, parts, options)
    local source = SHARDS:gsub("%.new%(%)", ".new(" .. (parts or "") .. ")")
    unit = raft.unit(files.machine((source:gsub("return Shards",
      (lines or "") .. "\nreturn Shards"))), options)
  end

  local function grant(ttl)
    return select(2, assert(unit:propose { "lease.grant", ttl }))
  end

  after_each(files.remove)

  it("frees a shard at the end of its lease, and not before", function()
    open()
    local first, second = grant "10s", grant "1h"
    assert(unit:propose { "claim", "north", first })
    unit:advance "9s"
    assert.same({ true, true }, { unit:propose { "lease.renew", first } })
    unit:restart()
    unit:advance "9s"
    assert.equal("taken", code_of(unit:propose { "claim", "north", second }))
    local lives = unit:send_query({ "lease.lives", first }, { wait = "1h" })
    unit:advance "2s"
    assert.same({ true, false }, { lives:wait() })
    assert.equal("lease_ended", code_of(unit:propose { "claim", "x", first }))
    assert(unit:propose { "claim", "north", second })
    assert.same({ true, true }, { unit:propose { "lease.revoke", second } })
    unit:advance "1s"
    assert(unit:propose { "claim", "north", grant "1h" })
  end)

  it("ends a lease although the handler of its end fails", function()
    open("function Shards.timer:release() self:refuse 'no' end", nil,
      { allow = { "error" } })
    local id = grant "1s"
    unit:advance "2s"
    assert.same({ true, false }, { unit:propose { "lease.renew", id } })
    assert.equal(id, select(2, unit:query { "timers.failed" }).timers[1].key)
  end)

  it("checks the forms of calls, and bounds and counts leases", function()
    open(nil, nil, { machine_options = { ["service.bytes"] = 1000 } })
    assert.equal("invalid", code_of(unit:propose { "lease.grant", 30 }))
    local id = grant "1h"
    assert.equal("invalid",
      code_of(unit:propose { "lease.revoke", id, { expect = { a = 1 } } }))
    grant "1h"
    assert.equal("full", code_of(unit:propose { "lease.grant", "1h" }))
    assert.equal(2, select(2, unit:query { "service.metrics" }).values.leases)
    assert(unit:propose { "lease.revoke", id })
    grant "1h"
  end)

  it("lets those who may grant a lease keep and end it", function()
    open 'require("raft.callers").allow(Shards, { ["lease.grant"] = "ada" })'
    local ada, eve = { caller = "ada" }, { caller = "eve" }
    local _, id = assert(unit:propose({ "lease.grant", "1h" }, ada))
    assert.equal("denied", code_of(unit:propose({ "lease.revoke", id }, eve)))
    assert(unit:query({ "lease.lives", id }, ada))
    assert(unit:propose({ "lease.renew", id }, ada))
    assert(unit:propose({ "lease.revoke", id }, ada))
  end)

  it("shares the leases of the store", function()
    open(nil, '(require "raft.services.store")')
    local id = grant "10s"
    assert(unit:propose { "set", "key", 1, { lease = id } })
    assert(unit:propose { "claim", "north", id })
    assert.equal(1, select(2, unit:query { "service.metrics" }).values.leases)
    unit:advance "11s"
    assert.same({ true, { revision = 0 } }, { unit:query { "get", "key" } })
    assert(unit:propose { "claim", "north", grant "1h" })
  end)

  it("does not load with a timer that has no handler", function()
    local source = Rig.file_of [[require("raft.leases").define(S, "relase")
      function S.timer:release() end]]
    assert.matches("leases.define: expected a handler timer.relase",
      (select(2, workshop.open(source))), 1, true)
    assert(workshop.open(source, { unversioned = true, semantics = 9 })):close()
    open [[local Part = require("raft.service").new(Shards)
      Part.timer.release, Shards.timer.release = Shards.timer.release, nil
      Shards = Part]]
    assert(unit:propose { "lease.revoke", grant "10s" })
  end)

  it("has one set of them", function()
    assert.error_matches(function()
      open 'leases.define(Shards, "again")'
    end, "expected one call")
    assert.error_matches(function()
      open [[Shards = require("raft.service").new(Shards,
        (require "raft.services.store"))]]
    end, "leases of the service: two parts")
  end)

  it("passes luaraft test as the guide has it #slow #full", function()
    local folder = sim_command.open()
    finally(function() folder:close() end)
    folder:write("shards.lua", SHARDS)
    local code, out, err = folder:shell "luaraft test shards.lua"
    assert.equal(0, code, out .. err)
  end)

  it("serves the guide's worker #slow", function()
    local cluster = Cluster.new { count = 1, steady = true }
    finally(function() cluster:close() end)
    cluster.member.machine = files.machine(SHARDS)
    cluster:start_all()
    local client = cluster:client { timeout = "60s" }
    local lease = dofile(files.machine("return function"
      .. "(client)\n" .. WORKER .. "return lease end"))(client)
    assert.same({ true, true }, { lease:renew() })
    assert(client:propose { "lease.revoke", lease.id })
    cluster:wait("the loss", function() return not lease:held() end, client)
    client:close()
  end)
end)

describe("the search of a service with leases #slow", function()
  -- A shard passes seven stages under one lease. Its owner must leave with it.
  local SERVICE = [[
    local args, leases = require "raft.arguments", require "raft.leases"
    leases.define(S, "release")
    function S:init() self.owners, self.stages = {}, {} end
    function S.command:claim(shard, lease)
      leases.check(self, lease)
      if self.owners[shard] then self:refuse "taken" end
      self.owners[shard], self.stages[shard] = lease, "claim"
    end
    local NEXT = { claim = "load", load = "serve", serve = "freeze",
      freeze = "copy", copy = "check", check = "drain" }
    for from, to in pairs(NEXT) do
      S.command[to] = function(self, shard, lease)
        leases.check(self, lease)
        if self.owners[shard] ~= lease or self.stages[shard] ~= from then
          self:refuse "wrong"
        end
        self.stages[shard] = to
        if BUG == "lives" and to == "drain" then self.owners[shard] = nil end
      end
    end
    function S.timer:release(lease)
      for shard, owner in pairs(self.owners) do
        if owner == lease then
          self.owners[shard] = nil
          if BUG ~= "ends" or self.stages[shard] ~= "drain" then
            self.stages[shard] = nil
          end
        end
      end
    end
    service.invariant(S, "a stage has an owner", function(self)
      for shard in pairs(self.stages) do
        if not self.owners[shard] then return false end
      end
      return true
    end)]]
  local DECLARED = [[
    for _, name in ipairs { "claim", "load", "serve", "freeze", "copy",
                            "check", "drain" } do
      args.command(S, name, { shard = args.string() },
        { lease = args.string() })
    end]]

  local function run(bug, more)
    local report, searched = search.run { seed = 1, sandbox = true,
      search_steps = 6000, machine = files.service(
        ("local BUG = %q\n%s\n%s"):format(bug, SERVICE, more)) }
    searched.runner:close()
    return report.ended, (searched.runner.failure or {}).kind
  end

  after_each(files.remove)

  for how, more in pairs { guessed = "", declared = DECLARED } do
    for _, bug in ipairs { "lives", "ends" } do
      it(("finds a bug while a lease %s, if calls are %s"):format(bug, how),
        function()
          assert.same({ "failure", "invariant" }, { run(bug, more) })
        end)
    end
  end

  it("mostly replaces a lease that has ended with one that lives", function()
    local rows = { columns = {}, view = { has = {}, leases = { living = {} } } }
    local parameters = Parameters.new(rows, random.new(1))
    local counts = { living = 0, ended = 0 }
    for _ = 1, 100 do
      local id = parameters:fill({ name = "use", parameters = { "lease" } },
        { "use", "ended" })[2]
      counts[id] = counts[id] + 1
    end
    assert.is_true(counts.ended > 0 and counts.living > 3 * counts.ended)
  end)

  it("passes without a bug #full", function()
    assert.equal("steps", (run("none", DECLARED)))
  end)
end)
