-- SPDX-License-Identifier: MIT
--
-- luaraft chaos refuses a user's service that has a flaw, and passes its twin.

local Runs = require "spec.real.chaos_runs"
local json = require "raft.internal.support.json"

local SERVICE = [[
local service = require "raft.service"
local S, FLAW = service.new(), %q
function S:init() self.n = 0 end
function S.command:add()
  if FLAW == "refuses" then self:refuse("no", "never") end
  if FLAW == "exceeds" or self.n < 2 then self.n = self.n + 1 end
end
function S.command:reset(_)
  if FLAW == "raises" then return self.none.x end
  self.n = 0
end
function S.query:get()
  if FLAW == "question" and self.n == 2 then return self.none.x end
  return self.n
end
service.invariant(S, "at most two", function(self) return self.n <= 2 end)
%s
return S
]]

-- It breaks the invariant of a service that "exceeds", and heals it.
local STORY = [[
for _ = 1, 3 do client:propose { "add" } end
client:try("query", { "get" })
client:try("propose", { "reset" })
]]

local GENERATOR = [[
S.query.get = nil
function S.timer:late() end
function S.commands() return { "add" } end
]]

local SMALL_LOG = [[sim_options = { limits = { retained_entries = 1,
  segment_bytes = 65536 } },]]

-- Takes snapshots until the log has lost the story.
local CUT = [[
local handle =
  require("raft.internal.support.user_code.user_line").unwrap(cluster).handle
local story = cluster:status(1).last
repeat
  for _ = 1, 4 do client:propose { "reset", ("x"):rep(20000) } end
  cluster:sleep "10ms" -- the cluster looks at the files every 5 ms
  cluster:snapshot(1)
  local _, found = require("raft.inspect").open(handle.members[1].dir)
until found.log.base > story
]]
local AUDIT =
  'require("raft.internal.support.user_code.user_line").unwrap(cluster)'
  .. ".handle.audit"

describe("luaraft chaos on a user's service #slow", function()
  local runs

  before_each(function() runs = Runs.new() end)
  after_each(function() runs:close() end)

  local function service(flaw, more)
    runs:write("s", SERVICE:format(flaw, more or ""))
  end

  local function scenario(body, options)
    runs:scenario("t", ([[return raft.scenario { machine = "s.lua", members = 1,
      %s run = function(cluster) local client = client_of(cluster)
      %s end }]]):format(options or "", body))
  end

  -- Returns the last line of JSON.
  local function expect(wanted, arguments, ...)
    local code, out = runs:run(arguments .. " --json --level info")
    assert.equal(wanted, code, out)
    for _, text in ipairs { ... } do
      assert.truthy(out:find(text, 1, true), text .. " is not in:\n" .. out)
    end
    return select(2, json.decode(out:match ".*\n({[^\n]*)" or ""))
  end

  local BROKEN = '"at most two" is broken after entry'

  local RESTART = [[
    client:propose { "add" } cluster:snapshot(1)
    assert(cluster:wait_until(function()
      return cluster:status(1).snapshot_index > 0
    end))
    cluster:kill(1) cluster:start(1) client:propose { "add" }
  ]]

  it("compares the state across a restore", function()
    local own = [[function S:snapshot() return { n = self.n } end
      function S:restore(image) self.n, self.cache = image.%s or 0, {} end]]
    scenario(RESTART)
    service("none", own:format "m")
    expect(1, "t.lua", "restored_state", "n is 0, not")
    service("none", own:format "n")
    expect(0, "t.lua")
  end)

  it("compares the answers across a restore", function()
    local own = [[require "raft.no_rollback"
      function S:snapshot() return {} end
      function S:restore() self.n = 0 end
      function S.query:asked()
        self.count = (self.count or 0) + 1 return self.count
      end]]
    service("none", own)
    scenario('client:query { "get" }' .. RESTART)
    expect(1, "t.lua", "restored_state", "has another answer; ")
    scenario('client:query { "asked" }' .. RESTART)
    assert.equal(1, expect(0, "t.lua", "changed self.count").warnings[1].count)
  end)

  it("compares each member, while timers fire", function()
    local ticking = [[require "raft.no_rollback" local count = 0
      function S.timer:beat()
        self.beats = (self.beats or 0) + 1 self:after("20ms", "beat", 1)
      end
      function S.command:add()
        count = count + 1 self.seen = %s self:after("20ms", "beat", 1)
      end]]
    scenario(RESTART)
    service("none", ticking:format "count")
    expect(1, "t.lua", "states_equal", "seen is 1, not 2")
    service("none", ticking:format "1")
    expect(0, "t.lua")
  end)

  it("only warns of a query that fills a cache", function()
    service("none", 'require "raft.no_rollback" '
      .. "function S.query:memo() self.cache = self.n end")
    scenario(RESTART .. 'client:query { "memo" }')
    expect(0, "t.lua", "changed self.cache")
  end)

  it("reports the time of the guilty entry", function()
    service("exceeds")
    scenario(STORY .. [[print("broken by " .. cluster:now())
      cluster:sleep "60s"]])
    local _, out = runs:run "t.lua --json --level info"
    local latest = tonumber(out:match "broken by (%d+)" or 60e6)
    assert.is_true(tonumber(out:match '"time_us":(%d+)') <= latest, out)
  end)

  it("upgrades from an old version #full", function()
    runs:write("old", SERVICE:format("none", GENERATOR))
    service("exceeds", GENERATOR)
    local line = expect(1, "s.lua --upgrade-from old.lua --time 6s", BROKEN)
    assert.equal(1, line.upgrades["s.lua"].succeeded)
  end)

  it("saves the upgrade of a nemesis for a replay #full", function()
    runs:write("old", SERVICE:format("none", ""))
    service("none", "function S:migrate() self.n = 3 end")
    runs:scenario("t", [[return raft.scenario { machine = "old.lua",
      members = 1, duration = "60s", workload = { client = function(_, cluster)
        client_of(cluster):try("propose", { "add" })
      end }, nemesis = { run = function(_, cluster)
        cluster:upgrade "s.lua"
      end } }]])
    local line = expect(1, "t.lua", "after an upgrade")
    expect(1, line.replay.file, "after an upgrade")
  end)

  for _, row in ipairs {
    { "that heals", STORY },
    { "under raft.atomic #full", STORY, first = 'require "raft.atomic" ' },
    { "in a cluster that stays down", STORY .. "cluster:kill(1)",
      "settle = false," },
    { "beside a wiped member #full", "ready(cluster) " .. STORY
      .. "cluster:kill(1) cluster:wipe(1)", flags = " --members 3" },
  } do
    it("finds a broken invariant " .. row[1], function()
      local arguments = "t.lua --strict" .. (row.flags or "")
      scenario(row[2], row[3])
      runs:write("s", (row.first or "") .. SERVICE:format("exceeds", ""))
      expect(1, arguments, BROKEN, "failures: invariant 1")
      runs:write("s", (row.first or "") .. SERVICE:format("none", ""))
      assert.equal(4, expect(0, arguments).commands)
    end)
  end

  it("follows an upgrade", function()
    service "none"
    scenario('assert(cluster:upgrade "next.lua") ' .. STORY)
    runs:write("next", SERVICE:format("exceeds", ""))
    expect(1, "t.lua", "next.lua:16: " .. BROKEN)
    runs:write("next", SERVICE:format("other", ""))
    expect(0, "t.lua --strict")
  end)

  it("checks the state that a snapshot restores", function()
    local own = "function S:snapshot() return {} end"
      .. " function S:restore() self.n = %d end"
    scenario(STORY .. [[cluster:snapshot(1)
      assert(cluster:wait_until(function()
        return (cluster:status(1).snapshot_index or 0) > 0
      end))]])
    service("none", own:format(3))
    expect(1, "t.lua", "is broken after a restore")
    service("none", own:format(0))
    expect(0, "t.lua")
  end)

  local LATE = AUDIT .. '.process:signal "STOP" ' .. STORY .. CUT
    .. AUDIT .. '.process:signal "CONT"'

  it("replays entries that snapshots have removed", function()
    scenario(LATE, SMALL_LOG)
    service "exceeds"
    expect(1, "t.lua", BROKEN)
    service "none"
    expect(0, "t.lua --strict")
  end)

  it("gives no pass if snapshots remove entries unseen #full", function()
    service "exceeds"
    scenario(AUDIT .. ".linked = nil " .. LATE, SMALL_LOG)
    expect(3, "t.lua", "invariants were not checked: snapshots removed")
    runs:write("s", (SERVICE:format("", ""):gsub("service.invariant", "--")))
    expect(0, "t.lua", "not checked: invariants and warnings: snapshots")
  end)

  it("gives no pass if the replay dies", function()
    service "exceeds"
    scenario(AUDIT .. '.process:signal "KILL" ' .. STORY)
    expect(3, "t.lua", "invariants were not checked: the replay has stopped")
  end)

  it("ends a run at the broken invariant", function()
    service "exceeds"
    scenario(STORY .. 'cluster:sleep "50s" print "went on"')
    local code, out = runs:run "t.lua"
    assert.equal(1, code, out)
    assert.not_matches("went on", out)
  end)

  it("warns of a Lua error in a command", function()
    service "raises"
    scenario(STORY)
    local line = expect(0, "t.lua", "s.lua:9: Lua error in the command reset",
      "4 applied, 0 refused, 1 with a Lua error", "none; warnings: 2")
    assert.equal("error", line.warnings[1].kind)
    expect(1, "t.lua --strict", "failures: warning 1")
  end)

  it("warns of a Lua error in a query", function()
    service "question"
    scenario(STORY, "expect = { warnings = 0 },")
    expect(1, "t.lua", "s.lua:13: Lua error in the query get", "(once)")
  end)

  it("believes the member if a clock misplaces a question", function()
    local jump = 'ready(cluster) ' .. AUDIT .. ".cluster:jump(1, 3600000000)"
      .. " await_faults(cluster) "
    service "question"
    scenario(jump .. STORY)
    expect(1, "t.lua --strict", "s.lua:13: Lua error in a query")
    service("none", "function S.query:get() return ({ 1, 2 })[self.n] + 1"
      .. " end")
    expect(0, "t.lua --strict")
  end)

  it("says that it cannot watch without the sandbox #full", function()
    runs:write("s", [[local M = { apply = function() end }
      function M.new() return setmetatable({}, { __index = M }) end
      return M]])
    scenario(STORY, "sandbox = false,")
    assert.matches("without the sandbox", expect(0, "t.lua").unchecked[1])
    expect(3, "t.lua --strict", "could not be measured")
  end)

  it("judges handlers after the last of --seeds #full", function()
    service "refuses"
    scenario 'client:try("propose", { "add" })'
    local line = expect(1, "t.lua --strict --seeds 4..5", "2 seeds ran",
      "the command add never succeeded")
    assert.equal(5, line.seed)
  end)

  local DRIVE = "s.lua --time 1ms --members 1"

  it("drives a service with its generator and its callers", function()
    service("exceeds", GENERATOR)
    expect(1, "s.lua --members 1", BROKEN)
    service("none", GENERATOR .. [[
      require("raft.callers").test_as(S, { "ann" })
      function S.command:add() assert(self:caller() == "ann") end]])
    local line = expect(0, DRIVE .. " --strict", "succeeded (add ",
      "timers: late 0", "not checked: the timer late",
      "not checked: the handler at s.lua:8")
    assert.is_true(line.driven.handlers.add > 0)
  end)

  it("has no verdict if no command succeeds", function()
    service("refuses", GENERATOR)
    expect(3, DRIVE, "commands succeeded, so nothing was tested")
  end)

  it("blames the line at which a scenario requires its service", function()
    service "none"
    runs:scenario("t", [[local generate = require("s").commands
      return raft.scenario { nemesis = raft.nemesis.crash {},
        workload = { client = function() generate() end } }]])
    expect(2, "t.lua", "t.lua:2: require: 's' runs only in a machine")
    runs:write("t", 'local S = require "s"\nerror "its own"\nreturn S')
    expect(2, "t.lua", "t.lua:2: its own")
  end)
end)
