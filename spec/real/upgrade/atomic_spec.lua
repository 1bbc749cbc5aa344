-- SPDX-License-Identifier: MIT
--
-- raft.atomic on real members, in a new cluster and after an upgrade.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local ATOMIC = 'require("raft.atomic").limit(20000)'
local BANK = [[ local S = require("raft.service").new()
function S.command:loop() self.n = 0 while true do end end
function S.timer:loop() self.n = 0 while true do end end
function S.query:loop() self.n = 0 while true do end end
function S.command:pay() self.n = self.n - 1 self:refuse("no", "no") end
function S.timer:pay() self.n = self.n - 1 error { code = "late" } end
function S.command:work() for _ = 1, 30000 do end end
function S.timer:work() for _ = 1, 30000 do end self.has_worked = true end
function S.command:check() local t = {} t.x = 1 self:refuse("no", "no") end
function S.command:later(kind) self:after("1ms", kind) end
function S.query:get(name) return self[name] end
local ordered, raft = require "raft.ordered", require "raft"
function S:init()
  self.n, self.map = 10, ordered.compact { { ("x"):rep(500) } }
end
function S.command:show() print(self.map) self.steps = raft.atomic.steps() end
local memo = {}
function S.command:cached(rounds)
  for i = #memo + 1, 1000 do memo[i] = i end
  for _ = 1, rounds do end
end
return S]]
local SPENT = "more than 20000 steps: a loop without end?"

describe("raft.atomic on real members #slow", function()
  local cluster, client

  local function file(top)
    return workshop.write(top .. BANK, cluster.dir .. "/bank.lua")
  end

  local function start(count, top)
    local member = {}
    cluster = Cluster.new { count = count, steady = true, member = member }
    member.machine = file(top)
    cluster:start_all()
    cluster:ready()
    client = cluster:client()
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  local function luaraft(...)
    local code, out, err = cluster:luaraft(...)
    assert.equal(0, code, out .. err)
    return out
  end

  local function ask(...)
    return (select(2, assert(client:query { ... })))
  end

  local function restart(id, more)
    cluster:kill(id)
    cluster:start(id, nil, more)
    cluster:ready()
  end

  local function fail_timer(kind)
    assert(client:propose { "later", kind })
    return cluster:wait("the timer", function()
      return ask("timers.failed").timers[1]
    end, client)
  end

  local function survives_loops()
    for _, verb in ipairs { "propose", "query" } do
      local _, message, code = client[verb](client, { "loop" })
      assert.same({ SPENT, "apply_failed" }, { message, code })
    end
    assert.equal(10, ask("get", "n"))
  end

  local function assert_equal_states()
    local statuses = cluster:settle()
    assert.equal(assert(statuses[1].state_hash), statuses[3].state_hash)
  end

  for number, way in ipairs { "a new cluster", "an upgrade" } do
    it("makes errors of endless loops in " .. way, function()
      start(3, number == 1 and ATOMIC or workshop.NO_ROLLBACK)
      local dir = cluster:dir_of(1)
      if number == 2 then
        assert(raft.admin(dir)
          :upgrade { machine = file(ATOMIC), add_rollback = true })
      end
      survives_loops()
      assert.equal(SPENT, fail_timer("loop").error)
      for line = 2, 4 do
        cluster:await_log(1, "without end%?; at bank.lua:" .. line)
      end
      assert(client:propose { "show" })
      cluster:await_log(3, "machine.print")
      restart(3) -- it replays the loops, and does not print
      assert_equal_states()
      assert.equal("10\n", luaraft("state n --dir %s", dir))
      assert(raft.admin(cluster:dir_of(3)):snapshot())
      restart(3)
      survives_loops()
      assert_equal_states()
      assert.not_matches("_atomic", cluster:log_of(1))
    end)
  end

  it("stays through --repair, a backup and a restore", function()
    start(1, ATOMIC)
    local dir, address = cluster:dir_of(1), cluster.addresses[1]
    survives_loops()
    restart(1, { machine = file "", repair = 1 })
    survives_loops()
    luaraft("backup --to %s %s.backup", address, dir)
    client:close()
    cluster:kill(1)
    Cluster.sh("rm -r " .. dir)
    luaraft("restore %s.backup --id 1 --dir %s --members 1=%s", dir, dir,
      address)
    cluster:start(1)
    client = cluster:client()
    survives_loops()
  end)

  it("cannot be added by --repair", function()
    start(1, workshop.NO_ROLLBACK)
    cluster:kill(1)
    cluster:start(1, nil, { machine = file(ATOMIC), repair = 1 })
    assert.not_equal(0, cluster:exit_code(1))
    assert.matches("a repair cannot add raft.atomic", cluster:log_of(1))
  end)

  it("keeps a cache through a restart, so that steps stay equal", function()
    start(3, ATOMIC)
    assert(client:propose { "cached", 0 })
    cluster:settle()
    assert(raft.admin(cluster:dir_of(3)):snapshot())
    restart(3)
    cluster:transfer(3)
    assert(client:propose { "cached", 15000 })
    assert_equal_states()
  end)

  local function dry_run(top)
    start(1, top)
    for _, name in ipairs { "pay", "check", "pay", "work" } do
      client:propose { name }
    end
    fail_timer "pay"
    assert(client:propose { "later", "work" })
    cluster:wait("work", function() return ask("get", "has_worked") end, client)
    local code, out = cluster:luaraft("upgrade %s --dry-run --dir %s",
      file(ATOMIC), cluster:dir_of(1))
    assert.equal(1, code, out)
    local lines = {}
    for line in out:gmatch "would be rolled back: bank.lua:([^\n]*)" do
      lines[#lines + 1] = line
    end
    return lines, out
  end

  local CUT = { "7: the command work was cut off: " .. SPENT .. " (once)",
    "8: the timer work was cut off: " .. SPENT .. " (once)" }

  it("shows in a dry run what it would have undone", function()
    local lines, out = dry_run(workshop.NO_ROLLBACK)
    assert.same({
      "5: the command pay changed self.n, and then failed (2 times)", CUT[1],
      "6: the timer pay changed self.n, and then failed (once)", CUT[2],
    }, lines)
    assert.matches('entries: %d+, %d+; the first: %["pay"%]', out)
  end)

  it("shows in a dry run what a lower limit would have cut off", function()
    assert.same(CUT, (dry_run 'require "raft.atomic"'))
  end)

  it("names in a dry run what no longer fits the same limit", function()
    start(1, ATOMIC)
    local dir = cluster:dir_of(1)
    assert(raft.admin(dir):upgrade { machine = workshop.write(
      ATOMIC .. BANK:gsub("30000", "300"), cluster.dir .. "/bank.lua") })
    client:propose { "loop" } -- this has never fitted
    assert(client:propose { "work" })
    assert(client:propose { "later", "work" })
    cluster:wait("work", function() return ask("get", "has_worked") end, client)
    local code, out = cluster:luaraft("upgrade %s --dry-run --dir %s",
      file(ATOMIC), dir)
    assert.equal(1, code, out)
    assert.matches(CUT[1], out, 1, true)
    assert.matches(CUT[2], out, 1, true)
    assert.not_matches("command loop", out)
    assert.matches("error:work: [^\n]*on the converted state, would fail:"
      .. " bank.lua:7: [^\n]* work: more than", out)
  end)
end)
