-- SPDX-License-Identifier: MIT
--
-- Tests the decisions of nemesis.tour in simulated time, on a model of a worker
-- that calls the store, and sends heartbeats to the part "stats".

local grid = require "raft.internal.harness.tour.grid"
local raft = require "raft"
local tour_run = require "raft.internal.harness.tour.run"
local unwrap = require("raft.internal.support.user_code.user_line").unwrap
local verdict = require "raft.internal.harness.tour.verdict"

local SECOND = 1000 * 1000
local APPS = { { name = "stats", count = 1 }, { name = "worker", count = 2 } }
local IDS = { store = { 1 }, stats = { 2 }, worker = { 3, 4 } }

local function nothing() end

-- A job has 'on.steps' steps at the store, which the second worker takes.
local function new_hosts(app, on)
  local hosts, tested, step = {}, 0, nil
  function hosts.calls() return on.calls or { { 3, 1 }, { 3, 2 } } end
  function hosts.blocked_step() return step end
  function hosts.begin_round()
    step, app.is_cut, app.sent = nil, false, 0
  end
  function hosts.order_steps(_, line)
    tested = ({ ["forget all"] = 0, ["forget last"] = tested - 1 })[line]
      or tested
    app.knows_polls = app.knows_polls or line == "idle 1"
    app.repeats = ({ ["repeating 0"] = 0, ["repeating 1"] = on.repeats })[line]
      or app.repeats
    if line == "idle 1" and on.idle then
      on.idle(app)
    end
  end
  function hosts.trap(_, _, callees, kinds)
    (on.trap or nothing)(kinds)
    assert(app.knows_polls)
    if callees[#callees] == 1 and tested < (on.steps or 1) + app.repeats then
      step = { caller = 4, callee = 1, kind = "answer", words = "",
        has_job = not on.is_between_jobs }
      tested, app.is_cut = tested + 1, true
    end
  end
  function hosts.links_that(_, verb)
    if verb == "repeats" then
      return { [4] = on.repeats and { true } }
    end
    local is_read = verb == "uses" and app.sent == 0
    return { [3] = { not is_read or nil, is_read and on.reads_stats or nil } }
  end
  return hosts
end

-- Replaces the faults of a simulated cluster. 'on' has the model's reactions.
local function with_model(real, app, on)
  local cluster = { names = { [2] = "stats" }, processes = real.processes,
    recorded = real.recorded, slow_link = nothing, restart = nothing,
    ids = function(_, names) return IDS[names[#names]] end,
    status = function()
      return { state = real:now() < app.exits_at and "up" or "down" }
    end,
    heal = function() app.is_cut = false end,
    cut = function(_, _, to) app.is_cut = app.is_cut or to[1] == "store" end }
  for name in ("now sleep wait_until spawn history client not_applicable")
      :gmatch "%S+" do
    cluster[name] = function(_, ...) return real[name](real, ...) end
  end
  for name in ("kill reset crash vanish pause resume"):gmatch "%S+" do
    cluster[name] = function(_, target)
      (on[name] or nothing)(app, real:now(), target)
    end
  end
  local hosts = new_hosts(app, on)
  app.cluster = cluster
  hosts.count_held, hosts.vanish = cluster.now, cluster.vanish
  cluster.handle = { report_stage = nothing, freeze = nothing,
    terminate = function() app.exits_at = real:now() + SECOND end,
    last_output = function() return "" end,
    plan = { apps = { [2] = APPS[1], [3] = APPS[2] }, last_id = 4 },
    apps = { links = { hosts = hosts } } }
  return cluster
end

local function tour(only, on)
  local app = { jobs = {}, effects = {}, works_at = 0, pending = 0,
    exits_at = 0 }
  local result = { violation = on.violation, interrupted = on.is_interrupted }
  local cluster
  local workload = raft.workload.exactly_once {
    call = function(_, id)
      if id == on.late_id then
        app.late = id
      elseif cluster:now() >= app.exits_at then -- the bug of a stopping part
        table.insert(app.jobs, id)
      end
      app.sent = app.sent + 1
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
    local _, options = tour_run.tour(cluster, { apps = APPS,
      workload = on.workload or workload,
      timeout = 60 * SECOND, concurrency = 2,
      nemesis = raft.nemesis.tour { only = only, keeps = on.keeps,
        recover = "4s" } })
    if not on.is_interrupted then
      workload:finish(cluster, options)
    end
  end }:run { seed = 1 }
  if not run.ok then
    return run.not_applicable or error(run.violation.text)
  end
  result.found = verdict.examine(cluster.tour, result)
  return grid.text(result.tour or {}), result, cluster.tour.options
end

local RESET, KILL = "worker>store reset", "worker>store kill"

describe("nemesis.tour", function()
  it("blames a lost job on its cell, and replays only that", function()
    local text, result, options = tour({ "worker kill", KILL, RESET },
      { kill = function(app) app.jobs = {} end })
    assert.matches("worker +ok +%-\n  worker>store +LOST %d+ +ok\n", text)
    assert.matches("one process of worker was killed before an answer of store",
      text)
    assert.same({ only = { KILL }, recover = "4s" },
      verdict.replay_options(options, result.tour))
  end)

  it("judges the cells that it has finished before Ctrl-C", function()
    local cells = { "worker kill", KILL, RESET }
    local text, result = tour(cells, { is_interrupted = true })
    assert.matches("worker +ok so far", text)
    assert.is_nil(result.found)
    text, result = tour(cells, { is_interrupted = true, kill = function(app)
      table.insert(app.jobs, app.jobs[1])
    end })
    assert.matches("REPEATED", text)
    assert.equal("workload", result.found.name)
  end)

  it("kills one process at each step, and counts the jobs it meets", function()
    local hit = {}
    local function note(_, _, ids) table.insert(hit, table.concat(ids)) end
    local _, result = tour({ KILL }, { steps = 3, reset = note, kill = note })
    assert.equal(("4"):rep(6), table.concat(hit))
    assert.same({ "ok", 3, 3 }, { result.tour[1].verdict,
      result.tour[1].injections, result.tour[1].mid_job })
  end)

  it("also kills at repeated requests, within the limit of a cell", function()
    for steps, injections in pairs { [3] = 5, [23] = 24 } do
      local _, result = tour({ KILL }, { steps = steps, repeats = 2 })
      assert.equal(injections, result.tour[1].injections)
    end
  end)

  it("learns the polls again after a late job, but not for ever", function()
    for expected, disturb in pairs {
      [1] = nothing,
      [2] = function(app) app.jobs[1], app.late = app.late, nil end,
      [5] = function(app) app.pending = 1 - app.pending end,
    } do
      local tries = 0
      tour({ KILL }, { late_id = 1004, idle = function(app)
        tries = tries + 1
        disturb(app)
      end })
      assert.equal(expected, tries)
    end
  end)

  it("needs a tested cell", function()
    local _, result = tour({ KILL }, { steps = 0 })
    assert.same({ name = "untested_tour",
      text = "no fault of the tour met a job" }, result.found)
  end)

  it("leaves a failure alone, although it has tested no cell", function()
    local _, result = tour({ KILL },
      { steps = 0, violation = { name = "exit", text = "worker has exited" } })
    assert.is_nil(result.found)
  end)

  it("counts no step between two jobs", function()
    assert.matches("untested", (tour({ KILL }, { is_between_jobs = true })))
  end)

  it("sends operations while a part shuts down", function()
    assert.matches("worker +LOST", (tour({ "worker stop" },
      { kill = function(app) app.exits_at = 0 end })))
  end)

  it("says that it has left out steps of a long job", function()
    local text, result = tour({ KILL }, { steps = 30 })
    assert.equal(24, result.tour[1].injections)
    assert.matches("untested steps", text)
  end)

  it("takes no job in a queue for a job in progress", function()
    local text, result = tour({ "worker kill", KILL }, { steps = 0 })
    assert.matches("worker>store +untested", text)
    assert.equal("untested_cell", result.found.name)
  end)

  it("gives a part that calls nobody a row", function()
    assert.matches("\n  stats ", (tour({ "kill" }, {})))
  end)

  it("kills a part that calls nobody just after an answer", function()
    local is_tried = {}
    tour({ "stats kill" }, { trap = function(kind) is_tried[kind] = true end })
    assert.is_true(is_tried.passed)
  end)

  it("leaves out a link that only effects uses, unless it is named", function()
    local on = { reads_stats = true }
    assert.not_matches("worker>stats", (tour({ "reset" }, on)))
    assert.matches("worker>stats", (tour({ "worker>stats reset" }, on)))
  end)

  it("blames an erased effect on the fault that erased it", function()
    assert.matches("worker>store +ERASED 1001 +ok\n", (tour({ KILL, RESET },
      { kill = function(app) table.remove(app.effects, 1) end })))
  end)

  it("blames a repeated job on the fault at its first effect", function()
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
    assert.equal("untested_cell", result.found.name)
    result = select(2, tour({ "worker>stats reset" }, {}))
    assert.matches("no fault of the tour met a job", result.found.text)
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
    assert.equal("liveness", result.found.name)
  end)

  it("takes no slow recovery for a stall", function()
    for _, seconds in ipairs { 6, 20 } do
      local _, result = tour({ RESET }, { reset = function(app, now)
        app.works_at = now + seconds * SECOND
      end })
      assert.equal("untested_tour", result.found.name)
      assert.matches("raise the option recover", result.found.text)
    end
  end)

  it("takes no lease for a stall, if only one attempt meets it", function()
    local text, result = tour({ KILL, RESET }, { kill = function(app, now)
      if app.works_at == 0 then
        app.works_at = now + 6 * SECOND
      end
    end })
    assert.matches("worker>store +unknown +ok\n", text)
    assert.matches("raise the option recover", result.found.text)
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

  it("pauses one process at each step, while the others work", function()
    local steps = ""
    local text = tour({ "pause" }, { steps = 2,
      pause = function(_, _, ids) steps = steps .. " " .. table.concat(ids) end,
      resume = function(_, _, ids)
        steps = steps .. ">" .. table.concat(ids)
      end,
      calls = { { 3, 1 } } })
    assert.equal(" 34>34 4>4 34>34 4>4 34>34", steps) -- 34: for a backlog
    assert.matches("worker +ok\n", text)
  end)

  it("lets a paused process continue before new jobs arrive", function()
    local sent_soon
    tour({ "pause" }, { resume = function(app, _, ids)
      if not ids[2] then
        app.cluster:spawn(function()
          local sent = app.sent
          app.cluster:sleep "250ms"
          sent_soon = app.sent - sent
        end)
      end
    end })
    assert.equal(0, sent_soon)
  end)

  it("takes no slow redelivery for a loss", function()
    local text = tour({ KILL, RESET },
      { kill = function(app) app.jobs, app.pending = {}, 1 end })
    assert.matches("unknown %d+ +ok so far\n.*option converge", text)
  end)

  it("doubts a part that has no link", function()
    local _, result = tour(nil, { calls = {} })
    assert.equal("untested_cell", result.found.name)
    assert.matches("stats kill", result.found.text)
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
