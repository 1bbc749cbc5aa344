-- SPDX-License-Identifier: MIT
--
-- Tests what a driver can say about the starts and exits of its members.

local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local evidence_text = require "raft.internal.chaos.evidence.text"
local raft = require "raft"
local readiness = require "raft.internal.chaos.external.readiness"

describe("a driver #once", function()
  local runs, warning

  before_each(function()
    runs, warning = Runs.new(), nil
  end)

  after_each(function()
    runs:close()
  end)

  -- Runs members that are ready once they have run the shell command 'first'.
  local function run(first, made, script)
    made.call, made.faults = print, { disk = true }
    function made.start(place)
      os.remove(place.dir .. ".up")
      return { "sh", "-c", 'cd "$0"; ' .. first .. '; : > "$0.up"; exec sleep'
        .. " 1000", place.dir, place.start }
    end
    function made.ready(_, place)
      return runs:read(place.id .. ".up")
    end
    return chaos.run(raft.scenario { driver = made, members = 3,
      run = script or function() end }, { dir = runs.dir,
      warn = function(text) warning = text end })
  end

  local function restart_and_wipe(cluster)
    for _, method in ipairs { "kill", "wipe", "kill" } do
      cluster[method](cluster, 1)
      cluster:settle()
    end
  end

  it("can tell the first start, and the first after a wipe", function()
    assert.is_true(run('echo "$1" >> "$0.starts"', {}, restart_and_wipe).ok)
    assert.equal("first\nagain\nwiped\nagain\n", runs:read "1.starts")
  end)

  it("can leave its files to the service", function()
    assert.is_true(run('cat conf >> "$0.seen"; echo new > conf', {
      keeps_files = true, files = function() return { conf = "old\n" } end },
      restart_and_wipe).ok)
    assert.equal("old\nnew\nold\nnew\n", runs:read "1.seen")
  end)

  it("can forbid a line, which ends the run at that time", function()
    local made, has_gone_on = { never_prints = { "x", "^panic" } }, false
    assert.is_true(run("echo no panic", made).ok)
    local result = run('[ "$1" = first ] || echo panic: nil', made,
      function(cluster)
        cluster:kill(2)
        cluster:restart(2)
        cluster:sleep "30s"
        has_gone_on = true
      end)
    assert.equal("member 2 has printed: panic: nil", result.violation.text)
    assert.is_false(has_gone_on)
    assert.matches("panic: nil", runs:read "all.log")
  end)

  it("finds a forbidden line that is no pattern", function()
    local line = "heap-use-after-free"
    local result = run("echo " .. line, { never_prints = { line } })
    assert.equal(line, result.violation.printed)
  end)

  it("finds a forbidden line without an end, after a flood", function()
    local result = run("seq -f %0999g 4000; printf panic",
      { never_prints = { "^panic$" } })
    assert.matches("has printed: panic", result.violation.text)
  end)

  -- A member writes at the file N.write, and crashes at the file N.crash.
  local OBEYS = [[: > "$0.up"; until [ -e "$0.crash" ]; do sleep 0.02;
    if [ -e "$0.write" ]; then echo x >> data; rm "$0.write"; fi; done;
    rm "$0.crash"; ulimit -c 0; kill -SEGV $$]]

  local function order(cluster, name)
    assert(io.open(runs.dir .. "/" .. name, "w")):close()
    assert(cluster:wait_until(function() return not runs:read(name) end))
  end

  for _, case in ipairs {
    { "excuses a late exit after a failed write", writes = true, ok = true },
    { "fails at an exit if no write has met the full disk", ok = false },
    { "forgets a failed write at a restart", writes = true, restarts = true,
      ok = false },
  } do
    it(case[1], function()
      local result = run(OBEYS, {}, function(cluster)
        cluster:disk(1, { full = true })
        if case.writes then
          order(cluster, "1.write")
        end
        cluster:disk(1, { full = false })
        if case.restarts then
          cluster:kill(1)
          cluster:restart(1)
        end
        order(cluster, "1.crash")
        assert(cluster:wait_until(function()
          return cluster:status(1).state == "stopped"
        end))
      end)
      assert.equal(case.ok, result.ok, tostring(result))
      assert.matches("exits: member 1 with code 139 %(signal 11%)",
        evidence_text.of(result.evidence))
    end)
  end

  it("keeps the history of a run that an exit has ended", function()
    local result = run(OBEYS, {}, function(cluster)
      cluster:history():invoke(1, "write", 1)
      order(cluster, "1.crash")
      cluster:sleep "60s"
    end)
    assert.matches("has ended", result.violation.text)
    assert.equal(1, #result.history.operations)
  end)

  it("can raise the time for a start, which the error names", function()
    local usual = readiness.opening.limit_us
    finally(function() readiness.opening.limit_us = usual end)
    readiness.opening.limit_us = 1000
    assert.is_true(run("sleep 0.2", { time_limits = { start = "5min" } }).ok)
    assert.error_matches(function() run("sleep 1000", {}) end,
      "is not ready.*time_limits.start")
  end)

  it("can raise the time for a bootstrap, which a warning names", function()
    local usual, attempts = readiness.attempts.first_us, 0
    finally(function() readiness.attempts.first_us = usual end)
    readiness.attempts.first_us = 10000
    local function bootstrap(conn)
      attempts = attempts + 1
      conn:run { "sleep", attempts == 2 and 1000 or 0.15 }
    end
    run(":", { bootstrap = bootstrap, time_limits = { bootstrap = "1min" } })
    assert.equal(1, attempts)
    run(":", { bootstrap = bootstrap })
    assert.matches("stopped after .* time_limits.bootstrap", warning)
  end)

  local function idle(made)
    made.start = function() return { "sleep", 1000 } end
    made.ready = function() return true end
    return made
  end

  it("may take longer to start than the scenario's timeout", function()
    local result = chaos.run(raft.scenario { members = 1, timeout = "3s",
      driver = idle { call = print,
        bootstrap = function(conn) conn:run { "sleep", 3 } end },
      run = function(cluster) cluster:sleep "1ms" end }, { dir = runs.dir })
    assert.is_true(result.ok, tostring(result))
  end)

  it("keeps the clients that must read their own writes", function()
    local asked = {}
    local function call(conn)
      table.insert(asked, conn.place.id)
      if #asked == 1 then
        conn:fail "busy"
      end
      conn:unsupported { "enough" }
    end
    chaos.run(raft.scenario { driver = idle { call = call }, concurrency = 1,
      workload = raft.workload.set { promises = { "read-your-writes" } },
      duration = "1min" }, { dir = runs.dir })
    assert.same({ 1, 1 }, asked)
  end)

  it("can declare several leaders, which are no followers", function()
    local hit = { leader = {}, follower = {} }
    assert.is_true(run(":", { several_leaders = true,
      leads = function(_, place) return place.id ~= 2 end }, function(cluster)
      local own =
        require("raft.internal.support.user_code.user_line").unwrap(cluster)
      local active = require("raft.internal.harness.nemesis.active").of(own)
      for _ = 1, 40 do
        for target, ids in pairs(hit) do
          ids[active:pick(own, target, "process")] = true
        end
      end
      assert.equal("leader", cluster:status(3).role)
    end).ok)
    assert.same({ leader = { true, [3] = true }, follower = { [2] = true } },
      hit)
  end)

  it("can let a member exit by design, which then starts again", function()
    local function may_exit(_, code)
      return code == 7
    end
    local result = run('[ "$1" = again ] || exit 7', { may_exit = may_exit })
    assert.same({ true, 3 }, { result.ok, result.exits })
    assert.truthy(runs:read "1.up")
    assert.matches("has ended",
      run("exit 8", { may_exit = may_exit }).violation.text)
  end)
end)
