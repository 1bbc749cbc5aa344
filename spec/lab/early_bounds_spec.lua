-- SPDX-License-Identifier: MIT
--
-- The rules of stages 1 to 5 break exactly at their bounds.

local monitor = require "raft.lab.monitor"

describe("the course's monitor, in stage 5,", function()
  local run, states

  local function entries(terms)
    local log = {}
    for index, term in ipairs(terms) do
      log[index] = { term = term }
    end
    return log
  end

  -- A turn in which a member changes some fields of its state.
  local function turn(id, changes, from, message)
    for name, value in pairs(changes) do
      states[id][name] = name == "log" and entries(value) or value
    end
    run:see { kind = "turn", time = 0, id = id, state = states[id],
      input = message and "message" or "timer", from = from, message = message }
  end

  local function send(id, to, message)
    run:see { kind = "send", time = 0, id = id, to = to, message = message }
  end

  -- Four members in term 2, with the terms of their entries.
  local function start(logs)
    run, states = monitor.new(5, 4), {}
    for id = 1, 4 do
      states[id] = { term = 2, role = "follower", commit = 0,
        log = entries(logs[id] or {}) }
      run:see { kind = "turn", time = 0, id = id, input = "start",
        state = states[id] }
    end
  end

  local function broken()
    return run.broken and run.broken.rule.name
  end

  local function elect(second_term)
    turn(1, { term = 3, vote = 1, role = "candidate" })
    turn(1, {}, 2, { type = "vote_result", term = 3, granted = true })
    turn(1, { role = "leader" }, 3,
      { type = "vote_result", term = second_term or 3, granted = true })
  end

  -- Member 1 leads term 3, and has the entries 1, 2, 3, 3.
  local function lead(second_log)
    start { { 1, 2 }, second_log }
    elect()
    turn(1, { log = { 1, 2, 3, 3 } })
  end

  local function acknowledge(from, match, commit, term)
    turn(1, { commit = commit }, from,
      { type = "append_result", term = term or 3, success = true,
        match = match })
  end

  local function append(prev_index, prev_term, terms, commit)
    return { type = "append", term = 3, prev_index = prev_index,
      prev_term = prev_term, entries = entries(terms), commit = commit or 0 }
  end

  it("compares the logs of candidate and voter", function()
    local function vote(last_index, last_term)
      start { { 1, 2, 2 } }
      turn(1, { term = 3, vote = 2 }, 2, { type = "vote", term = 3,
        last_index = last_index, last_term = last_term })
      send(1, 2, { type = "vote_result", term = 3, granted = true })
      return broken()
    end
    assert.is_nil(vote(3, 2))
    assert.is_nil(vote(1, 3))
    assert.equal("up_to_date_vote", vote(2, 2))
    assert.equal("up_to_date_vote", vote(9, 1))
  end)

  it("wants a candidate's exact last entry", function()
    local function ask(last_index, last_term)
      start { { 1, 2 } }
      send(1, 2, { type = "vote", term = 3, last_index = last_index,
        last_term = last_term })
      return broken()
    end
    assert.is_nil(ask(2, 2))
    for _, wrong in ipairs { { 1, 2 }, { 3, 2 }, { 2, 1 }, { 2, 3 } } do
      assert.equal("describe_own_log", ask(wrong[1], wrong[2]))
    end
  end)

  it("sees a difference of one term", function()
    start {}
    elect(2)
    assert.equal("majority_elects", broken())
    start {}
    turn(1, { term = 1 })
    assert.equal("term_never_decreases", broken())
    lead()
    turn(2, {}, 1, append(0, 0, {}))
    assert.equal("adopt_higher_term", broken())
    lead()
    turn(2, { term = 4, vote = 2, role = "candidate" })
    turn(2, { role = "follower" }, 1, append(0, 0, {}))
    assert.equal("reject_stale_term", broken())
    lead()
    turn(2, { term = 4 })
    turn(2, {}, 1, append(0, 0, {}))
    send(2, 1, { type = "append_result", term = 4, success = true, match = 0 })
    assert.equal("reject_stale_term", broken())
  end)

  it("checks a leader's first new entry and its appends", function()
    local function sent(message)
      lead()
      send(1, 2, message)
      return broken()
    end
    assert.is_nil(sent(append(1, 1, { 2, 3 })))
    assert.equal("send_own_log", sent(append(1, 2, {})))
    assert.equal("send_own_log", sent(append(1, 1, { 3 })))
    assert.equal("send_own_log", sent(append(1, 1, {}, 1)))
    lead()
    turn(1, { log = { 1, 2, 3, 3, 2 } })
    assert.equal("append_commands", broken())
  end)

  it("checks each entry of a follower", function()
    local function stored(old, message, new, match)
      lead(old)
      turn(2, { term = 3, log = new }, 1, message)
      send(2, 1, { type = "append_result", term = 3, success = true,
        match = match or 0 })
      return broken()
    end
    assert.is_nil(stored({ 1 }, append(1, 1, { 2 }), { 1, 2 }, 2))
    assert.equal("acknowledge_only_matches",
      stored({ 1 }, append(1, 1, { 2 }), { 1, 2 }, 3))
    assert.equal("append_new_entries",
      stored({}, append(0, 0, { 1 }), {}, 1))
    assert.equal("append_new_entries",
      stored({ 1 }, append(1, 1, { 2 }), { 1, 2, 2 }))
    assert.equal("check_previous_entry",
      stored({ 2 }, append(1, 1, { 2 }), { 2, 2 }))
    assert.equal("remove_conflicts",
      stored({ 1, 1, 1 }, append(1, 1, { 2 }), { 1, 2, 1 }))
    assert.equal("truncate_only_conflicts",
      stored({ 1, 2 }, append(1, 1, {}), { 1 }))
  end)

  it("counts the copies of exactly the committed entry", function()
    local function committed(match, commit, term)
      lead()
      acknowledge(2, 4, 0)
      acknowledge(3, match, commit, term)
      return broken()
    end
    assert.is_nil(committed(3, 3))
    assert.equal("commit_by_majority", committed(3, 4))
    assert.equal("commit_by_majority", committed(0, 1))
    assert.equal("commit_by_majority", committed(3, 3, 2))
    assert.equal("commit_own_term", committed(2, 2))
  end)

  it("keeps a follower's commit index within what is committed", function()
    local function learned(first, second)
      lead()
      acknowledge(2, 3, 0)
      acknowledge(3, 3, 3)
      turn(2, { term = 3, log = { 1, 2, 3, 3 }, commit = first }, 1,
        append(0, 0, { 1, 2, 3, 3 }))
      turn(2, { commit = second })
      return broken()
    end
    assert.is_nil(learned(3, 3))
    assert.equal("follower_commit", learned(3, 4))
    assert.equal("commit_never_decreases", learned(3, 2))
    lead { 2 }
    turn(2, { commit = 1 })
    assert.equal("follower_commit", broken())
  end)
end)
