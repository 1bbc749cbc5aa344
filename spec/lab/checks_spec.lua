-- SPDX-License-Identifier: MIT
--
-- Each check of the course alone, with events on both sides of its bounds.

local monitor = require "raft.lab.monitor"

local run

-- Starts a run of three members that only one module of checks/ follows.
local function begin(name, stage, options)
  run = monitor.new(stage, 3, options)
  run.hooks = {}
  for kind, hook in pairs(require("raft.lab.checks." .. name).on) do
    run.hooks[kind] = { hook }
  end
end

local function see(kind, event)
  event.kind, event.time, event.id = kind, event.time or run.now, event.id or 1
  run:see(event)
end

local function turn(state, event)
  event = event or {}
  state.term, state.role = state.term or 2, state.role or "follower"
  state.commit, state.log = state.commit or 0, state.log or {}
  event.state, event.input = state, event.input or "timer"
  see("turn", event)
end

local function start(state)
  turn(state, { input = "start" })
end

local function send(message, to)
  message.term = message.term or 2
  see("send", { to = to or 2, message = message })
end

local function log_of(terms)
  local log = {}
  for index, term in ipairs(terms) do
    log[index] = { term = term }
  end
  return log
end

local function broken()
  return run.broken and run.broken.rule.name
end

describe("the check of restarts", function()
  local function acknowledge(term, match)
    send { type = "append_result", term = term, success = true, match = match }
  end

  before_each(function()
    begin("restarts", 6)
    start { log = log_of { 1, 1, 1 } }
  end)

  it("wants a vote that an acknowledgement has followed", function()
    send { type = "vote_result", granted = true }
    acknowledge(2, 1)
    start { log = log_of { 1 } }
    assert.equal("vote_survives_restart", broken())
  end)

  it("wants no vote of an earlier term", function()
    send { type = "vote_result", granted = true }
    acknowledge(3, 1)
    send { type = "vote_result", granted = true } -- a late answer
    start { term = 3, log = log_of { 1 } }
    assert.is_nil(broken())
  end)

  it("wants a leader's own vote", function()
    send { type = "append", commit = 0 }
    start {}
    assert.equal("vote_survives_restart", broken())
  end)

  it("wants the own copies behind a commit that has left", function()
    run.members[1].own.counted = 3
    send { type = "append", commit = 2 }
    start { vote = 1, log = log_of { 1, 1 } }
    assert.is_nil(broken())
    start { vote = 1, log = log_of { 1 } }
    assert.equal("log_survives_restart", broken())
  end)

  it("releases only the entries that a leader has replaced", function()
    acknowledge(2, 3)
    turn { log = log_of { 1, 1, 2 } }
    start { log = log_of { 1, 1 } }
    assert.is_nil(broken())
    start { log = log_of { 1 } }
    assert.equal("log_survives_restart", broken())
  end)

  it("finds an old second entry after a new first one", function()
    turn { log = log_of { 2 } }
    start { log = log_of { 2, 1 } }
    assert.equal("log_survives_restart", broken())
  end)

  it("lets no candidate ask again with one entry less", function()
    send { type = "vote", last_term = 1, last_index = 3 }
    send { type = "vote", last_term = 1, last_index = 2 }
    assert.equal("log_survives_restart", broken())
  end)
end)

describe("the check of voters", function()
  local function change(verb, id, voters)
    return { term = 2, command = { verb, id }, voters = voters }
  end

  local function lead(log, commit)
    turn { role = "leader", log = log, commit = commit,
      voters = log[#log].voters or { 1 } }
  end

  before_each(function() begin("voters", 9, { voters = { 1 } }) end)

  it("allows a change without effect at any time", function()
    lead({ change("add_voter", 1, { 1 }) }, 0)
    assert.is_nil(broken())
  end)

  it("wants a commit before the first change", function()
    lead({ change("add_voter", 2, { 1, 2 }) }, 0)
    assert.equal("commit_before_change", broken())
  end)

  it("allows a change after one without effect", function()
    lead({ { term = 2 }, change("add_voter", 1, { 1 }),
      change("add_voter", 2, { 1, 2 }) }, 1)
    assert.is_nil(broken())
  end)

  it("allows a change that is committed in its own turn", function()
    lead({ { term = 2 }, change("add_voter", 2, { 1, 2 }) }, 2)
    assert.is_nil(broken())
  end)

  it("compares the voters at a start", function()
    start { voters = { 1, 2, 3 } }
    assert.equal("latest_configuration", broken())
  end)

  it("compares the voters after a commit", function()
    local log = { change("add_voter", 2, { 1, 2 }),
      change("add_voter", 3, { 1, 2, 3 }) }
    turn { log = log, voters = { 1, 2, 3 } }
    turn { log = log, commit = 1, voters = { 1, 2 } }
    assert.equal("latest_configuration", broken())
  end)
end)

describe("the check of costs", function()
  it("allows as many committed entries as the bound", function()
    for commit = 2, 3 do
      begin("costs", 8, { bounds = { entries = 2, bytes = 0 } })
      turn { log = log_of { 1, 1, 1 }, commit = commit }
      see("finish", {})
      assert.equal(commit == 3, broken() == "discard_log")
    end
  end)

  it("counts an entry as new for each follower", function()
    begin("costs", 10, { bounds = { messages = 1 } })
    for to = 2, 3 do
      send({ type = "append", prev_index = 0, entries = log_of { 1 } }, to)
    end
    see("finish", {})
    assert.matches("Of the 2 entries in their appends, 0 had", run.broken.text)
  end)
end)

describe("the check of progress", function()
  before_each(function()
    begin("progress", 8)
    see("settle", {})
  end)

  it("allows an election 100 ms after an append", function()
    for _, time in ipairs { 100000, 99999 } do
      turn({}, { time = 0, message = { type = "append", term = 2 } })
      turn({ term = 3, vote = 1, role = "candidate" }, { time = time })
      assert.equal(time < 100000, run.hints.only_silence_starts_election ~= nil)
    end
  end)

  local function reject(count, previous, base)
    for _ = 1, count do
      send { type = "append", prev_index = previous }
      turn({ role = "leader", base = base }, { from = 2,
        message = { type = "append_result", term = 2, success = false } })
    end
    return (next(run.hints))
  end

  it("allows ten rejections of each prev_index", function()
    assert.is_nil(reject(10, 2))
    assert.is_nil(reject(10, 1))
    assert.equal("retry_rejected", reject(1, 1))
  end)

  it("wants a snapshot after rejections at the base", function()
    assert.equal("send_snapshot", reject(11, 1, 1))
  end)

  -- Member 1 has led for 3 s, and has committed two entries.
  local function reason(base, follower)
    local log = log_of { 2, 2 }
    turn { role = "leader", log = log, commit = 2 }
    run.members[1].base = base
    turn(follower, { id = 2 })
    return run:explain("progress", 3000000).rule.name
  end

  it("finds a follower that is one commit behind", function()
    assert.equal("learn_commit",
      reason(0, { log = log_of { 2, 2 }, commit = 1 }))
  end)

  it("wants a snapshot only for a log that ends before the base", function()
    assert.equal("send_missing_entries", reason(1, { log = log_of { 2 } }))
    assert.equal("send_snapshot", reason(2, { log = log_of { 2 } }))
  end)
end)

describe("the check of clients", function()
  local function request_of(sequence, ...)
    return { term = 2, client = 1, sequence = sequence, command = { ... } }
  end

  local function commit(source)
    run.chosen[#run.chosen + 1] = { term = 2, source = source,
      print = run.print(source.command) }
  end

  local function answer(request)
    turn({}, { request = request })
    see("reply", { request = request, result = true })
  end

  -- Returns the rule that explains the result of a read, if it is wrong.
  local function read(state, result)
    local request = { is_query = true, command = { "get", "x" } }
    turn(state, { request = request })
    see("reply", { request = request, result = result })
    local finding = run:explain("answer", run.now)
    return finding and finding.rule.name
  end

  before_each(function() begin("clients", 9) end)

  it("allows any answer to a command that has a successor", function()
    commit(request_of(2, "set", "x", 1))
    answer(request_of(1, "set", "x", 1))
    assert.is_nil(broken())
    answer(request_of(3, "set", "x", 1))
    assert.equal("answer_after_commit", broken())
  end)

  it("allows an answer at once if the voters are as wanted", function()
    answer(request_of(1, "add_voter", 3))
    assert.is_nil(broken())
    answer(request_of(2, "remove_voter", 3))
    assert.equal("answer_after_commit", broken())
  end)

  it("finds a refusal after the commit", function()
    local request = request_of(1, "set", "x", 1)
    turn({ log = { request } }, { request = request })
    commit(request)
    see("refuse", { request = request })
    assert.equal("refuse_without_effect", broken())
  end)

  describe("after a repeated command", function()
    before_each(function()
      commit(request_of(1, "append", "x", "a"))
      commit(request_of(1, "append", "x", "a"))
      commit(request_of(2, "append", "x", "b"))
    end)

    it("accepts the latest value", function()
      assert.is_nil(read({ commit = 3 }, "ab"))
    end)

    it("blames a value that is one entry too old", function()
      assert.equal("read_latest", read({ commit = 2 }, "a"))
    end)

    it("blames the repeat for a value that has it", function()
      assert.equal("apply_once", read({ commit = 3 }, "aab"))
    end)

    it("blames the store for any other value", function()
      assert.equal("apply_in_order", read({ commit = 3 }, "b"))
    end)

    it("blames the snapshot that such a store comes from", function()
      assert.equal("snapshot_holds_state", read({ commit = 3, base = 3 }, "b"))
    end)
  end)
end)
