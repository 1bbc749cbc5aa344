-- SPDX-License-Identifier: MIT
--
-- What can be played: stories, machines, programs and failed runs.

local command_line = require "spec.support.command_line"
local report_frames = require "raft.internal.harness.report.frames"
local json = require "raft.internal.support.json"
local learner = require "spec.lab.learner"
local open = require "spec.lua.learn.play.player"
local ordered = require "raft.ordered"
local requests = require "raft.internal.learn.play.requests"
local scenario_file = require "raft.internal.harness.scenario.file"
local sim = require "raft.sim"
local stories = require "raft.internal.learn.play.stories"
local trace = require "raft.trace"
local workshop = require "spec.support.workshop"

local function file(source)
  local name = os.tmpname()
  os.remove(name)
  local path = workshop.write(source, name .. ".lua")
  finally(function() os.remove(path) end)
  return path
end

-- Lists each note with the time and the sentence of the frame before it.
local function notes_of(frames)
  local notes = {}
  for i, frame in ipairs(frames) do
    notes[#notes + 1] = frame.note and { frame.note, frames[i - 1].t,
      frames[i - 1].t > frames[1].t and frames[i - 1].text }
  end
  return notes
end

describe("a story #once", function()
  -- Returns the playback that --view draws, and the result.
  local function viewed(name)
    local made
    local result = scenario_file.load(stories.path(name)):run {
      keep_steps = 20000, keep_traces = 200000, watch = function(handle, own)
        made = report_frames.of(trace.of(sim.of(handle, own.nodes), own))
      end }
    return made, result
  end

  local function check(name)
    local player, made, result = open { story = name }, viewed(name)
    assert.equal(#result.notes, #notes_of(player.frames))
    assert.equal(result.notes[1].text, player.frames[player.go.frame].note)
    assert.equal(result.trace_hash, player:replay().trace_hash)
    assert.equal(scenario_file.load(stories.path(name)):run().trace_hash,
      result.trace_hash)
    assert.same(notes_of(made.frames), notes_of(player.frames))
    assert.is_true(#player.setup.about > 50)
  end

  it("is in the menu", function()
    local names, listed = {}, {}
    for name in require "lfs".dir "scripts/paper" do
      names[name:match "^(.*)%.lua$" or "figure_8"] = true
    end
    for _, story in ipairs(open().setup.stories) do
      listed[story.name] = true
    end
    assert.same(names, listed)
  end)

  it("opens at its first note, and is the run of luaraft sim", function()
    check "membership_bug" -- it has spares
  end)

  it("does so for all of scripts/paper #full", function()
    for _, name in ipairs(stories.names) do
      check(name)
    end
  end)

  it("says why things happen", function()
    local player = open { story = "figure_8" }
    for _, text in ipairs {
      "^The network separates %d and %d from %d, %d and %d$",
      "refuses %d its pre%-vote: its log ends in term 3, the candidate's in"
        .. " term 2",
      "rejects the append of %d: it must follow entry 7, but the log of %d ends"
        .. " at 6",
      "does not commit entry 7, although a majority .* it is of term 2, not of"
        .. " the leader's term 4",
      "discards entry 7: its entry 7 is of term 2, but that of leader %d is of"
        .. " term 3",
    } do
      assert.is_nil(assert(player:find(text), text).quiet)
    end
    local ok, decoded = json.decode(report_frames.json(player.frames))
    assert.same(player.frames, ok and decoded)
  end)

  -- For each step: a part of its note, and of the event at which it stops.
  for name, steps in ordered.pairs {
    figure_8 = {
      { "reaches only S2", "^2 appends entry 7" },
      { "is elected, and loses power", "^5 loses power" },
      { "not committed", "does not commit entry 7" },
      { "vote for S5", "^5 becomes the leader" },
      { "S3 deletes x = 1", "^3 discards entry 7" },
      { "a read", "“get x” returns 0" } },
    figure_4 = {
      { "is elected", "^3 becomes the leader" },
      { "elect a new one", "^1 becomes the leader" },
      { "continues", "^3 continues" },
      { "a follower again", "^3 steps down" } },
    figure_7 = {
      { "appends 2 entries", "“set x 62” ends with timeout" },
      { "commits new entries", "“set x 22” returns" },
      { "appends 3 entries", "“set x 23” ends with timeout" },
      { "commits new entries", "“set x 12” returns" },
      { "appends 5 entries", "“set x 15” ends with timeout" },
      { "commits new entries", "“set x 54” returns" },
      { "one follower misses them", "entry 19; it is not committed" },
      { "seven logs equal", "committed up to index 19" } },
    stale_leader = {
      { "is cut off", "^The network separates" },
      { "elect a new leader", "^4 becomes the leader" },
      { "x becomes 2", "“set x 2” returns" },
      { "a read at the old leader", "“get x” fails" },
      { "the latest value", "“get x” returns 2" } },
  } do
    it("ends each step of " .. name .. " at the event of its note", function()
      local found = {}
      for _, frame in ipairs(open { story = name }.frames) do
        if frame.note then
          table.insert(found, { note = frame.note, stop = "" })
        elseif found[1] and frame.text
               and not (frame.quiet or frame.is_past_point) then
          found[#found].stop = frame.text
        end
      end
      assert.equal(#steps, #found)
      for i, step in ipairs(steps) do
        assert.matches(step[1], found[i].note)
        assert.matches(step[2], found[i].stop)
      end
    end)
  end

  it("loses its later notes and faults if the player acts", function()
    local player = open { story = "figure_8" }
    local first = player.go.frame
    player:act("command", { text = "set y 1", frame = first })
    player:wait(1000)
    assert.equal(1, #notes_of(player.frames))
    assert.is_nil(player:find "loses power")
    assert.truthy(player:find "“set y 1” succeeds")
    assert.equal(first, player:act("crash", 1).left)
    assert.equal(first, player.play:playback().left)
    player:replay()
  end)

  it("can be changed while it settles", function()
    local player = open { story = "figure_6" }
    local frame, at = player:find "All faults end"
    local later = player.frames[at + 20]
    assert.is_true(later.t > frame.t)
    player:act("crash", { member = 1, frame = at + 20, t = later.t })
    assert.equal(later.t, player.go.t)
    player:wait(300)
    assert.equal("down", player:member(1).state)
    player:replay()
  end)
end)

describe("a machine", function()
  it("answers commands, and is saved with its path #once",
    function()
      local player = open { file = "docs/examples/tally.lua", members = 3 }
      player:elect()
      assert.equal("5", player:call "5".result)
      assert.matches('machine = "/.*/docs/examples/tally.lua"',
        (select(2, player:replay())))
    end)

  it("may be a service #once", function()
    local player = open { file = "docs/examples/locks.lua", members = 1 }
    player:await "commits"
    assert.equal("ok", player:call "acquire a ann 1s".outcome)
  end)

  it("reads a line as luaraft dev does, and lists its calls #once", function()
    local player = open { members = 1, file = file [[
      local args = require "raft.arguments"
      local Seats = require("raft.service").new()
      local TEXT = args.string {}
      args.command(Seats, "book", { seat = TEXT }, { name = TEXT })
      function Seats.command:book(seat, name)
        if self[seat] then
          self:refuse("taken", ("no"):rep(200))
        end
        self[seat] = name
      end
      function Seats.query:owners() return self["7"] end
      return Seats]] }
    assert.equal("book SEAT NAME", player.setup.example)
    assert.same({ "book SEAT NAME", "owners" }, player.setup.usages)
    player:await "commits"
    assert.equal('book "7" "Ann Lee"', player:call ' book 7 "Ann Lee"'.text)
    local read, refused = player:call "owners", player:call "book 7 'B b'"
    assert.same({ "read", '"Ann Lee"' }, { read.kind, read.result })
    assert.same({ "refused", "taken: " .. ("no"):rep(200) },
      { refused.outcome, refused.result })
    assert.equal("write", player:call "!owners".kind)
    assert.equal("Expected the name of a command or query: book, owners.",
      player:refusal("command", { text = "bok 7" }))
    assert.equal("Expected the name of a query: owners.",
      player:refusal("command", { text = "book 7 x", kind = "stale" }))
  end)

  it("says why a service does not load", function()
    assert.matches("no shop", select(2, requests.new { file = file [[
      local Shop = require("raft.service").new()
      error "no shop"]] }))
  end)

  it("shows the error that a command raises #once", function()
    local player = open { members = 1 }
    player:await "commits"
    assert.equal("error", player:call "fly".outcome)
    assert.matches("“fly” makes the machine raise an error: %a[ -~]*fly",
      player.frames[#player.frames].text)
  end)
end)

describe("a failed run", function()
  local FAILING = [[
    return require "raft".scenario { run = function(cluster)
      cluster:await_leader()
      cluster:sleep "%s"
      cluster:client():propose { "set", "x", 1 }
      error "it <broke>"
    end }]]

  it("opens before its end, where the failure is explained #once", function()
    local player = open { file = file(FAILING:format "1ms") }
    local last = player.frames[#player.frames]
    assert.matches("it <broke>", last.violation.text)
    assert.is_true(#player.frames - player.go.frame < 10)
    assert.is_true(player.go.frame < #player.frames)
    assert.is_nil(report_frames.json(last):find "<")
    assert.matches("judges only this recording.* Go back",
      player:refusal "heal")
    player:act("heal", { frame = player.go.frame })
    assert.is_nil(player:wait(100).ended)
  end)

  local COUNTING = [[
    local workload = {}
    function workload:client(cluster, process)
      local client, history = cluster:client(), cluster:history()
      while cluster:is_running() do
        local op = history:invoke(process, "add", "x", 1, cluster:now())
        history:ok(op, client:propose { "add", "x", 1 }, cluster:now())
        cluster:sleep "50ms"
      end
    end
    function workload:judge(history)
      return #history:events() < %d, "too many"
    end
    return require "raft".scenario { workload = workload, duration = "500ms",
      concurrency = 1, expect = %s }]]

  for name, source in pairs { scenario = FAILING:format "1ms",
    workload = COUNTING:format(4, "nil"),
    expectation = COUNTING:format(1000, "{ rate = 1000 }") } do
    it("is saved so that the check " .. name .. " fails again #once", function()
      local path = file(source)
      local player = open { file = path, seed = 3, members = 2 }
      local first = scenario_file.load(path):run { seed = 3, members = 2 }
      assert.truthy(player:find "violation".violation.rule)
      local result = player:replay()
      assert.equal(name, result.violation.name)
      assert.same({ first.violation, first.trace_hash },
        { result.violation, result.trace_hash })
    end)
  end

  it("keeps the duration and the clients of a shrunk run #once", function()
    local small = workshop.write(([[return require "raft".scenario { of = %q,
      live = true, members = 1, duration = "700ms", concurrency = 2,
      schedule = {} }]]):format(file(COUNTING:format(1000, "{ rate = 1000 }"))))
    local player, first = open { file = small }, scenario_file.load(small):run()
    os.remove(small)
    local result = player:replay()
    assert.same({ "expectation", first.trace_hash },
      { result.violation.name, result.trace_hash })
  end)

  it("stops at the first answer that is not linearizable #once", function()
    local player = open { members = 1, file = file [[
      local workload = { model = "register", initial = 1 }
      function workload.client(_, cluster)
        local op = cluster:history():invoke(1, "read", "x", nil, cluster:now())
        cluster:history():ok(op, cluster:client():query { "get", "x" },
          cluster:now())
      end
      return require "raft".scenario { workload = workload, duration = "1s",
        concurrency = 1 }]] }
    local answer = player:find "“get x” returns"
    local last = player.frames[#player.frames]
    assert.equal(answer.t, last.t)
    assert.matches("“read” returns null$", last.violation.text)
    assert.equal("linearizable", player:replay().violation.name)
  end)

  it("shows only its end if it is long #full", function()
    -- An idle leader would send too few heartbeats to fill the playback.
    local player = open { file = file((FAILING:format "590s"
      :gsub("run =", "sim_options = { idle_after = 0 }, %0"))) }
    assert.is_true(player.play:playback().cut)
    assert.equal("up", player:member(1, 1).state)
    assert.truthy(player.frames[#player.frames].violation)
    player:act("crash", { member = 1, frame = player.go.frame })
    player:replay()
  end)

  it("is told from a program by what the file does", function()
    for source, is_program in pairs {
      ["(...).state.n = 1"] = true,
      ["local node, unused = ...\nnode.state.n = 1"] = true,
      ["local _ = ...\nreturn require 'raft'.scenario { run = function() end }"]
        = false } do
      local subject = assert(require("raft.internal.learn.play.subjects").of {
        file = file(source) })
      assert.equal(is_program, subject.scenario:resolved().program ~= nil)
    end
  end)

  it("is checked as Raft if its state says so, not its words", function()
    for source, is_raft in pairs {
      ["(...).state.n = 1 -- no term, no leader"] = false,
      ["local state = (...).state; state.term, state.role = 0, 'follower'"]
        = true } do
      local subject = assert(require("raft.internal.learn.play.subjects").of {
        file = file(source) })
      assert.equal(is_raft, subject.scenario:resolved().invariants ~= nil)
    end
  end)

  it("or a file that does not load is named in one line #once", function()
    for source, expected in pairs { ["return ("] = "unexpected symbol",
      ["return 7"] = "expected the file to return",
      ["local node = ...\n("] = "unexpected symbol" } do
      local path = workshop.write(source)
      local code, _, err = command_line.run { "play", path }
      os.remove(path)
      assert.equal(2, code)
      assert.matches("^luaraft play: [^\n]*" .. expected .. "[^\n]*\n$", err)
    end
    assert.matches("nowhere", select(2, requests.new { file = "nowhere.lua" }))
  end)
end)

describe("a learner's program", function()
  local course

  before_each(function() course = learner.new() end)
  after_each(function() course:close() end)

  it("plays with its timers, log and messages", function()
    course:write(7)
    local player = open { file = course.dir .. "my_raft.lua", members = 3 }
    local leader = player:await "becomes leader".member
    assert.equal("ok", player:call "set x 1".outcome)
    local own, other = player:member(leader), player:member(leader % 3 + 1)
    assert.same({ 2, 2, 2 }, { own.last, own.durable, own.commit })
    assert.is_true(other.timer[2] > player.now)
    assert.equal("set x 1", player:find "request and appends".entries[1].text)
    assert.matches("Only members of luaraft",
      player:refusal("snapshot", { member = 1 }))
    local frame, at = player:find "sends vote to"
    player:act("drop", { message = frame.sent[1].id, frame = at })
    player:act("restart", leader)
    player:wait(500)
    assert.is_true(player:replay().ok)
  end)

  it("is stopped by a property of Figure 3 #once", function()
    course:write(2, { "count > #everyone / 2", "count >= 1" })
    local player = open { file = course.dir .. "my_raft.lua", members = 2 }
    player:act("isolate", 1)
    assert.matches("has failed", player:wait(1000).ended)
    local violation = player:find "violation".violation
    assert.matches("at most one leader", violation.rule)
    assert.equal(violation.name, player:replay().violation.name)
  end)

  it("opens with the command that a failed stage prints #full", function()
    course:write(1)
    local _, out = command_line.run { "lab", "check", "2", "--dir", course.dir }
    local player = open { file = out:match "\n  luaraft play (%S+)\n" }
    local violation = player.frames[#player.frames].violation
    assert.is_true(player.go.frame < #player.frames)
    assert.equal(violation.name, player:replay().violation.name)
  end)
end)
