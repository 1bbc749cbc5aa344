-- SPDX-License-Identifier: MIT
--
-- Three members with small limits serve clients that come and go for ten
-- minutes. SPEC_SOAK_SECONDS sets another time, from 100.

local Cluster = require "spec.real.cluster"
local process = require "spec.real.process"
local random = require "raft.internal.support.random"

local SECONDS = tonumber(os.getenv "SPEC_SOAK_SECONDS" or "600")
local WARM_UP = math.min(60, SECONDS / 2)
local LUA = Cluster.COMMAND:match "^%S+"
local MIB = 1024 * 1024

local MEMBER = { machine = "raft.services",
  machine_options = { bytes = MIB, waiters = 200, timers = 500,
    keep = { events = 200 }, claim = "200ms" },
  limits = { connections = 48, sessions = 32, snapshot_bytes = "256KiB",
    retained_entries = 500, cached_bytes = "1MiB", segment_bytes = "1MiB" } }

local ROLES = { "producer", "worker", "worker", "locker", "locker", "dreamer",
  "watcher", "crowd" }
local SIGNALS = { "KILL", "TERM", false } -- false: the visitor ends by itself

-- How far the level of a gauge may rise, beyond a tenth.
local SLACK = { resident = 2 * MIB, snapshot_bytes = 64 * 1024, connections = 8,
  sockets = 8, waiting_reads = 40, log_bytes = 2 * MIB }

local function lines_of(path)
  local set = {}
  for line in io.lines(path) do
    set[line] = true
  end
  return set
end

-- ---- visitors ---------------------------------------------------------------

local function arrive(soak, role)
  local seconds, signal = 1 + soak.random:number(5),
    SIGNALS[soak.random:number(#SIGNALS)]
  soak.visits = soak.visits + 1
  local _, pid = Cluster.sh(("%s spec/real/soak/visitor.lua %s %d v%d %s >> %s"
    .. " 2>> %s/errors < /dev/null & echo $! ."):format(LUA, role,
    signal and seconds + 60 or seconds, soak.visits,
    table.concat(soak.cluster.addresses, ","), soak.outcomes, soak.cluster.dir))
  return { pid = pid:match "%d+", signal = signal,
    ends = Cluster.now() + seconds }
end

local function replace_visitors(soak)
  for i, role in ipairs(ROLES) do
    local visitor = soak.visitors[i]
    if not visitor or process.has_ended(visitor.pid) then
      soak.visitors[i] = nil
      if role ~= "crowd" or soak.random:number(50) == 1 then
        soak.visitors[i] = arrive(soak, role)
      end
    elseif visitor.signal and Cluster.now() > visitor.ends then
      Cluster.sh(("kill -%s %s"):format(visitor.signal, visitor.pid))
      visitor.signal = false
    elseif Cluster.now() > visitor.ends + 50 then
      error("expected a " .. role .. " to end, but it hangs")
    end
  end
end

local function dismiss(soak)
  for _, visitor in pairs(soak.visitors) do
    if not process.has_ended(visitor.pid) then
      Cluster.sh("kill -KILL " .. visitor.pid)
    end
  end
end

-- ---- measuring --------------------------------------------------------------

-- Adds the sums of the members' gauges to a list. Sums do not depend on which
-- member leads.
local function sample(cluster, samples)
  local sums = {}
  for id = 1, cluster.count do
    assert(cluster:is_running(id), cluster:logs())
    local status = cluster:status(id)
    if not status then
      return -- a crowd has taken the connections
    end
    status.resident = 1024 * process.read(cluster.pids[id], "status")
      :match "VmRSS:%s+(%d+)"
    for name in pairs(SLACK) do
      sums[name] = (sums[name] or 0) + (status[name] or 0)
    end
  end
  samples[#samples + 1] = sums
end

-- Lets visitors come and go. Returns the level of each gauge per member, and
-- the set of the outcomes that new visitors have seen. The level is the lower
-- quartile, which a leak raises and a passing crowd does not.
local function phase(soak, name, seconds)
  local cluster, samples, ends = soak.cluster, {}, Cluster.now() + seconds
  soak.outcomes = cluster.dir .. "/" .. name
  while Cluster.now() < ends do
    replace_visitors(soak)
    sample(cluster, samples)
    cluster.watcher:sleep "250ms"
  end
  local levels = {}
  for gauge in pairs(SLACK) do
    table.sort(samples, function(a, b) return a[gauge] < b[gauge] end)
    levels[gauge] = samples[math.ceil(#samples / 4)][gauge] / cluster.count
  end
  return levels, lines_of(soak.outcomes)
end

-- The state grows until it reaches its limit, which takes longer on a busy
-- computer.
local function warm_up(soak)
  for _ = 1, 10 do
    local _, outcomes = phase(soak, "warm-up", WARM_UP)
    if outcomes["put full"] then
      return
    end
  end
  error "expected the visitors to fill the state"
end

describe("services with small limits #search #once", function()
  it("level off, and go on serving, while clients come and go", function()
    local cluster = Cluster.new { member = MEMBER }
    local soak = { cluster = cluster, visitors = {}, visits = 0,
      random = random.new(tonumber(os.getenv "SPEC_SEED") or 1) }
    finally(function()
      dismiss(soak)
      cluster:close()
    end)
    cluster:start_all()
    local idle = select(2, cluster:ready()).connections * cluster.count
    local quarter = (SECONDS - WARM_UP) / 4
    warm_up(soak)
    local first = phase(soak, "first", quarter)
    phase(soak, "middle", 2 * quarter)
    local last, outcomes = phase(soak, "last", quarter)

    assert.same({ 0, "" }, { Cluster.sh("cat " .. cluster.dir .. "/errors") })
    for gauge, slack in pairs(SLACK) do
      assert(last[gauge] <= 1.1 * first[gauge] + slack, ("%s has grown from"
        .. " %.0f to %.0f"):format(gauge, first[gauge], last[gauge]))
    end
    for _, outcome in ipairs { "put full", "put ok", "take ok", "done ok",
                               "lock ok", "watch ok" } do
      assert(outcomes[outcome], "no visitor of the last phase saw: " .. outcome)
    end
    dismiss(soak)
    cluster:wait("the members to drop the visitors' connections", function()
      local samples = {}
      sample(cluster, samples)
      return samples[1] and samples[1].connections <= idle
        and samples[1].waiting_reads == 0
    end)
  end)
end)
