-- SPDX-License-Identifier: MIT
--
-- Tests the decisions of nemesis.tour in simulated time, on a model of a worker
-- that calls the store, and sends heartbeats to the part "stats".

local grid = require "raft.tour.grid"
local raft = require "raft"
local travel = require "raft.tour.travel"
local unwrap = require("raft.support.user_code.user_line").unwrap
local verdict = require "raft.tour.verdict"

local SECOND = 1000 * 1000
local APPS = { { name = "stats", count = 1 }, { name = "worker", count = 2 } }
local IDS = { store = { 1 }, stats = { 2 }, worker = { 3, 4 } }

local function nothing() end

-- Replaces the faults of a simulated cluster. 'on' has the model's reactions.
local function with_model(real, app, on)
  local cluster = { names = { [2] = "stats" }, processes = real.processes,
    recorded = real.recorded, slow_link = nothing, restart = nothing,
    ids = function(_, names) return IDS[names[1]] end,
    heal = function() app.is_cut = false end,
    cut = function(_, _, to) app.is_cut = app.is_cut or to[1] == "store" end }
  for name in ("now sleep spawn history client not_applicable"):gmatch "%S+" do
    cluster[name] = function(_, ...) return real[name](real, ...) end
  end
  for name in ("kill reset crash vanish pause resume"):gmatch "%S+" do
    cluster[name] = function(_, target)
      (on[name] or nothing)(app, real:now(), target)
    end
  end
  cluster.handle = { report_stage = nothing, freeze = nothing,
    plan = { apps = { [2] = APPS[1], [3] = APPS[2] } },
    apps = { links = { hosts = { use_real_endings = nothing,
      count_held = cluster.now, vanish = cluster.vanish,
      calls = function() return on.calls or { { 3, 1 }, { 3, 2 } } end } } } }
  return cluster
end

local function tour(only, on)
  local app = { jobs = {}, effects = {}, works_at = 0, pending = 0 }
  local result, cluster = { violation = on.violation }, nil
  local workload = raft.workload.exactly_once {
    call = function(_, id)
      table.insert(app.jobs, id)
      return not app.code, nil, app.code
    end,
    effects = function()
      while app.jobs[1] and not app.is_cut and cluster:now() >= app.works_at do
        table.insert(app.effects, table.remove(app.jobs))
      end
      return app.effects, #app.jobs + app.pending
    end }
  local run = raft.scenario { members = 1, run = function(real)
    cluster = with_model(unwrap(real), app, on)
    travel.run(cluster, { apps = APPS, workload = on.workload or workload,
      timeout = 60 * SECOND, concurrency = 2,
      nemesis = raft.nemesis.tour { only = only, keeps = on.keeps,
        recover = "4s" } })
    workload:finish(cluster)
  end }:run { seed = 1 }
  if not run.ok then
    return run.not_applicable or error(run.violation.text)
  end
  verdict.conclude(cluster.tour, result)
  return grid.text(result.tour or {}), result, cluster.tour.options
end

local RESET, KILL = "worker>store reset", "worker>store kill"

describe("nemesis.tour", function()
  it("blames a lost job on its cell, and replays only that", function()
    local text, result, options = tour({ "worker kill", KILL, RESET },
      { kill = function(app) app.jobs = {} end })
    assert.matches("worker +ok +%-\n  worker>store +LOST %d+ +ok\n", text)
    assert.matches("worker was killed while worker waited for store", text)
    assert.same({ only = { KILL }, recover = "4s" },
      verdict.replay_options(options, result.tour))
  end)

  it("blames an erased effect on the strike that erased it", function()
    assert.matches("worker>store +ERASED 1001 +ok\n", (tour({ KILL, RESET },
      { kill = function(app) table.remove(app.effects, 1) end })))
  end)

  it("blames a repeated job on the strike at its first effect", function()
    assert.matches("worker>store +ok +REPEATED %d+\n", (tour({ KILL, RESET }, {
      kill = function(app) app.late = table.remove(app.jobs) end,
      reset = function(app) table.insert(app.effects, app.late) end })))
  end)

  it("finds the effect of a failed operation", function()
    assert.matches("worker>store +UNWANTED %d+\n", (tour({ RESET }, {
      reset = function(app) app.code = not app.code and "failed" end })))
  end)

  it("spares the parts in the option keeps", function()
    assert.matches("crash\n  worker>store +ok\n\n",
      (tour({ "crash" }, { keeps = { "stats" } })))
  end)

  it("does not call a link with only heartbeats ok", function()
    local text, result = tour({ "reset" }, {})
    assert.matches("worker>stats +untested\n  worker>store +ok\n", text)
    assert.equal("untested_cell", result.doubts[1].name)
    result = select(2, tour({ "worker>stats reset" }, {}))
    assert.matches("no strike", result.unknown)
  end)

  it("does not call a part ok that has no share in the work", function()
    assert.matches("worker +untested",
      (tour({ "kill" }, { calls = { { 3, 2 } } })))
  end)

  it("fails a worker that never reconnects", function()
    local text, result = tour({ RESET }, {
      reset = function(app) app.works_at = math.huge end,
      kill = function(app) app.works_at = 0 end })
    assert.matches("STALLED %d+", text)
    assert.equal("liveness", result.violation.name)
  end)

  it("takes no slow recovery for a stall", function()
    for _, seconds in ipairs { 6, 20 } do
      local _, result = tour({ RESET }, { reset = function(app, now)
        app.works_at = now + seconds * SECOND
      end, violation = { name = "liveness", text = "worker is not ready" } })
      assert.is_nil(result.violation)
      assert.matches("raise the option recover", result.unknown)
    end
  end)

  it("takes no lease for a stall, if only one strike meets it", function()
    local text, result = tour({ KILL, RESET }, { kill = function(app, now)
      if app.works_at == 0 then
        app.works_at = now + 6 * SECOND
      end
    end })
    assert.matches("worker>store +unknown +ok\n", text)
    assert.matches("raise the option recover", result.unknown)
  end)

  it("waits for a slow heartbeat after a silent crash", function()
    for seconds, word in pairs { [10] = "ok\n", [99] = "STALLED.* in 12 s" } do
      assert.matches("worker>store +" .. word, (tour({ "worker>store crash" }, {
        vanish = function(app, now) app.works_at = now + seconds * SECOND end,
        kill = function(app, _, target)
          if type(target) == "table" then -- the worker, and not the store
            app.works_at = 0
          end
        end })))
    end
  end)

  it("crashes a part with its disk, but not the store", function()
    assert.matches("worker>stats +ERASED 1001\n  worker>store +ok\n.*keeps",
      (tour({ "crash" },
        { crash = function(app) table.remove(app.effects, 1) end })))
  end)

  it("lets the processes of a part take turns, and resumes all", function()
    local steps = ""
    local text = tour({ "pause" }, {
      pause = function() steps = steps .. "|" end,
      resume = function(_, _, target)
        steps = steps .. (tonumber(target) or " " .. target[1])
      end })
    assert.equal("|3|4|3|4|3 worker", steps)
    assert.matches("worker +ok\n", text)
  end)

  it("takes no slow redelivery for a loss", function()
    local text = tour({ KILL, RESET },
      { kill = function(app) app.jobs, app.pending = {}, 1 end })
    assert.matches("unknown %d+ +ok so far\n.*option converge", text)
  end)

  it("is inconclusive if a part has no link", function()
    local _, result = tour(nil, { calls = {} })
    assert.matches("no link of stats", result.unknown)
  end)

  it("refuses an unknown cell, another workload and other nemeses", function()
    assert.matches("option only: .*worker>store kill", tour({ "kil" }, {}))
    assert.matches("needs workload.exactly_once",
      tour(nil, { workload = raft.workload.register {} }))
    assert.matches("only nemesis", raft.scenario { machine = "raft.kv",
      workload = raft.workload.register {},
      nemesis = raft.nemesis.all { raft.nemesis.tour {} },
    }:run { seed = 1 }.not_applicable)
  end)
end)
