-- SPDX-License-Identifier: MIT
--
-- Tests what a follower does about its leader: it refuses one that lacks
-- committed entries, and forgets one that is silent. Also tests other input
-- that no correct member produces.

local round_table = require "spec.paper.round_table"
local MS = round_table.MS

-- Member 1 leads term 2. All have committed entries of the terms 1 2 2 2 2.
local function committed(limits)
  local t = round_table.new { members = 3, limits = limits }
  t:elect(1)
  t:propose(1, 3)
  t:settle()
  t:run(100 * MS)
  assert.equal(5, t:commit(2))
  return t
end

-- Passes an AppendEntries of member 3 to member 'to', with entries of the terms
-- in 'given'. Returns the error code, if any.
local function append(t, to, given)
  local entries = {}
  for i, term in ipairs(given) do
    entries[i] = { term = term, kind = "command", size = 100 }
  end
  return select(3, t:step(to, { kind = "message", message = {
    kind = "append", from = 3, to = to, term = given.term or 9,
    previous_index = given.after[1], previous_term = given.after[2],
    commit = 1, round = 1, entries = entries } }))
end

describe("raft: a leader that lacks committed entries", function ()
  for name, given in pairs {
    ["an entry that replaces one"] = { after = { 4, 2 }, 9 },
    ["a later entry of the message"] = { after = { 2, 2 }, 2, 2, 9 },
    ["a heartbeat at a committed index"] = { after = { 5, 9 } },
    ["an older term beyond the commit index"] = { after = { 7, 1 } },
    ["a second leader of the term"] = { after = { 5, 2 }, term = 2 },
  } do
    it("is recognised by " .. name .. ", and changes nothing", function ()
      local t = committed()
      assert.equal("lost_commits", append(t, 2, given))
      assert.same({ 1, 2, 2, 2, 2 }, t:terms(2))
      assert.same({ 2, 1 }, { t:status(2).term, t:status(2).leader })
    end)
  end

  it("is recognised by a deposed leader", function ()
    local t = committed()
    assert.equal("lost_commits", append(t, 1, { after = { 4, 2 }, 9 }))
    t:step(1, { kind = "step_down" })
    assert.equal("lost_commits", append(t, 1, { after = { 5, 2 }, term = 2 }))
  end)

  it("is recognised when the entries are compacted", function ()
    local t = committed { retained_entries = 0 }
    t:snapshot(2)
    assert.equal(5, t:status(2).base)
    assert.is_nil(append(t, 2, { after = { 1, 1 }, 2, 2 }))
    assert.equal("lost_commits", append(t, 2, { after = { 2, 2 }, 9 }))
  end)

  it("is recognised by a configuration that must be committed", function ()
    local t = committed()
    for id = 4, 5 do -- entries 6 and 7
      t:configure(1, { voters = { 1, 2, 3 }, learners = { id } })
      t:settle()
    end
    t:crash(2)
    t:start(2) -- it forgets its commit index
    assert.equal("lost_commits", append(t, 2, { after = { 5, 2 }, 9 }))
    assert.is_nil(append(t, 2, { after = { 6, 2 }, 9 }))
    assert.equal("lost_commits", append(t, 2, { after = { 5, 2 }, 9 }))
  end)

  it("is recognised by its snapshot, which is not installed", function ()
    local t = committed()
    assert.equal("lost_commits", select(3, t:step(2, { kind = "install",
      from = 3, term = 9, snapshot = { index = 8, term = 1,
        configuration = t.first, configuration_index = 1 } })))
    assert.same({ 1, 2, 2, 2, 2 }, t:terms(2))
  end)

  it("is recognised by the snapshot that is being installed", function ()
    local t = committed { retained_entries = 0 }
    t:snapshot(2, 2)
    t:lose_snapshot(2)
    t:snapshot(1)
    t:hold(2)
    t:send_snapshot(1, 2)
    t:settle()
    assert.equal("beside the log", t.members[2].must_install)
    assert.equal("lost_commits", append(t, 2, { after = { 4, 2 }, 9 }))
  end)

  it("is not suspected of what a correct leader sends", function ()
    for _, given in ipairs {
      { after = { 0, 0 } }, { after = { 3, 2 }, 2, 2, 9 }, { after = { 8, 7 } },
      { after = { 4, 0 } }, -- the leader does not know the term of its base
      { after = { 4, 1 }, term = 1 }, -- an old leader
    } do
      assert.is_nil(append(committed(), 2, given))
    end
  end)

  it("may replace entries that are not committed", function ()
    local t = committed()
    t:isolate(1)
    t:propose(1, 1)
    assert.is_nil(append(t, 1, { after = { 5, 2 }, 9 }))
    assert.same({ 1, 2, 2, 2, 2, 9 }, t:terms(1))
  end)
end)

describe("raft: a member", function ()
  it("counts no vote before it has stored its own", function ()
    local t = round_table.new { members = 3 }
    t:hold(1)
    t:wait(600 * MS)
    t:timeout(1)
    t:settle()
    for id = 2, 3 do
      assert(t:step(1, { kind = "message", message = { kind = "vote_result",
        from = id, to = 1, term = 2, granted = true } }))
    end
    assert.equal("candidate", t:role(1))
  end)

  it("does not start with entries of a later term than its own", function ()
    assert.error_matches(function ()
      round_table.new { members = 1, logs = { { 1, 3 } }, terms = { 2 } }
    end, "invalid")
  end)
end)

describe("raft: a learner", function ()
  it("forgets a silent leader, and follows it again", function ()
    local t = committed()
    t:add(4)
    t:configure(1, { voters = { 1, 2, 3 }, learners = { 4 } })
    t:run(2000 * MS)
    assert.equal(1, t:status(4).leader)
    t:isolate(4)
    t:run(2000 * MS)
    assert.same({ 0, "follower", 2 },
      { t:status(4).leader, t:role(4), t:status(4).term })
    t:heal()
    t:run(200 * MS)
    assert.equal(1, t:status(4).leader)
  end)
end)
