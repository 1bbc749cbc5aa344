-- SPDX-License-Identifier: MIT
--
-- What a member that joins or leaves asks of a leader with scripted answers.

local Job = require "raft.internal.member.node.membership.job"
local address = require "raft.internal.support.address"
local join = require "raft.internal.member.node.membership.join"
local leave = require "raft.internal.member.node.membership.leave"

local ask = Job.ask
local node, own, status, requests, codes

-- Runs the node's job up to its next pause.
local function step()
  node.jobs[1].due = 0
  node.jobs[1]:step()
end

-- Returns the first change of members that a job asks for in one attempt.
local function first_request(body)
  requests = {}
  Job.start(node, body, function() end)
  step()
  return requests[1]
end

describe("a member", function()
  before_each(function()
    status = { role = "leader", cluster = "c", members = {}, commit = 9,
      configuration = 5, used = address.MEMBERS_MAX }
    for id = 1, status.used do
      status.members[id] = { id = id, address = "at" .. id, match = 9,
        voter = true }
    end
    node = { jobs = {}, fd = function() return 3 end,
      options = { join = { "leader" }, listen = "new", join_timeout = 0 },
      handle = { status = function() return own end }, warnings = {} }
    own = { id = 2, cluster = "c", members = {}, applied = 9, term = 1 }
    requests, codes = {}, {}
    function Job.ask(_, at, method, params)
      if method == "set_self" then
        requests[#requests + 1] = params
        return nil, "message", codes[#requests] or "busy"
      end
      return at == "leader" or nil, status
    end
  end)
  after_each(function() Job.ask = ask end)

  it("evicts the last silent learner of a full cluster, no voter", function()
    status.members[2].silent, status.members[2].match = true, 0
    assert.equal("learner", first_request(join.make_log)[2])
    for id, match in pairs { [3] = 5, [4] = 1, [5] = 7 } do
      status.members[id] = { id = id, address = "at" .. id, match = match,
        learner = true, silent = true }
    end
    assert.same({ 4, "none" }, first_request(join.make_log))
    status.voters_wanted, status.members[5].spare = 3, true
    assert.same({ 5, "none" }, first_request(join.make_log))
  end)

  it("takes an address only from a silent member, without TLS", function()
    node.options.listen = "at3"
    assert.is_nil(first_request(join.make_log))
    status.members[3].silent = true
    assert.same({ 3, "none" }, first_request(join.make_log))
    node.tls = "certificates"
    assert.is_nil(first_request(join.make_log))
  end)

  it("lets a lower id join first", function()
    node.options.id = status.used + 2
    assert.is_nil(first_request(join.make_log))
    status.used = status.used + 1
    assert.equal(node.options.id, first_request(join.make_log)[1])
  end)

  for name, hinder in pairs {
    ["while it is behind"] = function() status.members[2].match = 8 end,
    ["while its machine is behind"] = function() own.applied = 8 end,
    ["while it is silent"] = function() status.members[2].silent = true end,
    ["during another change"] = function() status.configuration = 10 end,
    ["as an unknown witness"] = function() node.options.witness = true end,
  } do
    it("asks for no promotion " .. name, function()
      status.members[2].voter = nil
      assert.same({ 2, "voter" }, first_request(join.become_voter))
      hinder()
      assert.is_nil(first_request(join.become_voter))
    end)
  end

  it("asks for promotion although its machine always lags", function()
    status.members[2].voter, own.applied = nil, 6
    assert.is_nil(first_request(join.become_voter))
    for commit = 10, 12 do
      status.commit, status.members[2].match = commit, commit
      own.applied = commit - 3
      step()
    end
    assert.same({ { 2, "voter" } }, requests)
  end)

  it("stays a spare beside a leader that lacks the option voters", function()
    status.members[2].voter, node.options.voters = nil, status.used - 1
    assert.is_nil(first_request(join.become_voter))
    assert.matches("replaces nobody", node.warnings[1].text)
    status.voters_wanted = node.options.voters
    assert.same({ 2, "voter" }, first_request(join.become_voter))
  end)

  it("announces only an advertised address that is new", function()
    assert.is_nil(first_request(join.announce))
    node.options.advertise = "at2"
    assert.is_nil(first_request(join.announce))
    node.options.advertise = "new"
    assert.same({ 2, "at", "new" }, first_request(join.announce))
  end)

  it("finds the leader while eight addresses stay silent", function()
    local answer, now = Job.ask, 0
    local clock = stub(require "raft.core", "now").invokes(function()
      return now
    end)
    finally(function() clock:revert() end)
    function Job.ask(job, at, ...)
      while at ~= "leader" do
        job:sleep()
      end
      return answer(job, at, ...)
    end
    node.options.join = { "a", "b", "c", "d", "e", "f", "g", "h", "leader" }
    assert.is_nil(first_request(join.make_log))
    for _ = 1, 8 do
      now = now + 100 * 1000
      step()
    end
    assert.equal("learner", requests[1][2])
  end)

  describe("that finds no leader", function()
    local second = 1000 * 1000
    local now, clock
    before_each(function()
      now, node.options.advertise, status.role = 0, "new", "follower"
      clock = stub(require "raft.core", "now").invokes(function()
        return now
      end)
    end)
    after_each(function() clock:revert() end)

    local function assert_pauses(pauses)
      for _, pause in ipairs(pauses) do
        step()
        assert.equal(pause, (node.jobs[1].due - now) / second)
        now = node.jobs[1].due
      end
    end

    it("searches less and less often", function()
      Job.start(node, join.announce, function() end)
      assert_pauses { 0.1, 0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 5, 5 }
      status.role = "leader"
      assert_pauses { 0.1 }
      assert.same({ { 2, "at", "new" } }, requests)
      status.role = "follower"
      assert_pauses { 0.1 }
    end)

    for _, option in ipairs { "replace_after", "swap_after" } do
      it("searches several times within " .. option, function()
        node.options[option] = 2 * second
        Job.start(node, join.announce, function() end)
        assert_pauses { 0.1, 0.1, 0.2, 0.4, 0.5, 0.5 }
      end)
    end

    it("slows its first join too, and ends it on time", function()
      node.options.join_timeout = 4 * second
      Job.start(node, join.make_log, function() end)
      assert_pauses { 0.1, 0.1, 0.2, 0.4, 0.8, 1, 1, 0.4 }
      step()
      assert.same({}, node.jobs)
    end)
  end)

  local function outcome_of_leave(timeout_us, ...)
    local outcome
    requests, codes = {}, { ... }
    leave.start(node, timeout_us, function(ok, _, code)
      outcome = ok or code
    end)
    for _ in ipairs(codes) do
      step()
    end
    return outcome
  end

  it("does not know whether it has left, after a lost answer", function()
    assert.equal("unknown", outcome_of_leave(1e9, "timeout", "denied"))
    assert.equal("denied", outcome_of_leave(1e9, "busy", "denied"))
  end)

  it("has left if it was removed", function()
    assert.is_true(outcome_of_leave(0, "removed"))
  end)
end)
