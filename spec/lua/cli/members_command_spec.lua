-- SPDX-License-Identifier: MIT
--
-- Tests luaraft members against a leader that only answers and records.

local cli = require "raft.cli"
local cli_members = require "raft.internal.cli.change.members"
local core = require "raft.core"
local raft = require "raft"

describe("luaraft members", function ()
  local ask, grace = core.ask, cli_members.GRACE_US
  local now, sent, is_terminal, on_members, listeners

  local function member(id, role)
    return { id = id, [role] = true, address = "h:" .. id, priority = 100,
      match = 7, lag = 0, heard_age_us = 0, silent = false }
  end

  local function kill(id, age_us, is_silent)
    now.members[id].heard_age_us, now.members[id].silent = age_us, is_silent
  end

  local function members(...)
    local out, err = "", ""
    local code = cli.run({ "members", "--dir", "d", ... }, raft, {
      out = function (text) out = out .. text end,
      err = function (text) err = err .. text end,
      is_terminal = function () return is_terminal end })
    return code, out, err
  end

  before_each(function ()
    sent, is_terminal, on_members = nil, false, function () end
    listeners = { ["n:3"] = { id = 3 } }
    now = { role = "leader", changing = false, index = 7, leader = 1, used = 5,
      committed = true, lease_us = 0, catching_up = {}, members = {
        member(1, "voter"), member(2, "voter"), member(3, "voter"),
        member(4, "learner") } }
    core.ask = function (at, method, params) -- luacheck: ignore 122
      if method == "forward" then
        local request = select(2, core.decode(params))
        method, params = request[1], select(2, core.encode(request[2]))
      end
      if method == "members" then
        on_members()
        return now
      elseif method == "status" then
        if type(listeners[at]) == "table" then
          return listeners[at]
        end
        return nil, "no status", listeners[at] or "unreachable"
      end
      sent = select(2, assert(core.decode(params)))[1]
      return { index = 8 }
    end
  end)

  after_each(function ()
    core.ask, cli_members.GRACE_US = ask, grace -- luacheck: ignore 122
  end)

  it("removes several members, and says so", function ()
    assert.same({ 0, '{"index":8}\n',
      "luaraft members: this removes members 2, 3, 4 for good\n" },
      { members("--voters", "1") })
    assert.same({ 1 }, sent.voters)
    assert.equal(2, (members "--remove-several"))
  end)

  it("leaves time for Ctrl-C on a terminal, unless told not to", function ()
    is_terminal, cli_members.GRACE_US = true, 100e3
    local began = core.now()
    local code, _, err = members("--voters", "1")
    assert.is_true(core.now() - began >= 100e3)
    assert.matches("2, 3, 4 for good; press Ctrl%-C within", err)
    assert.same({ 0, { 1 } }, { code, sent.voters })
    assert.equal("", (select(3, members("--voters", "1", "--remove-several"))))
    assert.equal("", (select(3, members("--voters", "1,2,3"))))
  end)

  it("adds and removes single members", function ()
    local function sets(...)
      assert.equal(0, (members(...)))
      assert.equal(7, sent.expected)
      return { sent.voters, sent.learners }
    end
    assert.same({ { 1, 2 }, { 4 } }, sets("--remove", "3"))
    assert.same({ { 1, 2, 3 }, { 4 } }, sets("--remove", "5")) -- gone already
    assert.same({ { 4, 1, 2, 3 }, {} }, sets("--add", "4"))
    assert.same({ { { 6, "h:6" }, 1, 3 }, { 4 } },
      sets("--add", "6=h:6", "--remove", "2"))
    assert.same({ { 1, 2, 3 }, { { 6, "h:6" }, 4 } },
      sets("--add", "6=h:6", "--learner"))
    sent = nil
    assert.matches("9 was never a member",
      (select(3, members("--remove", "9"))))
    assert.matches("4 is also in %-%-add",
      (select(3, members("--remove", "4", "--add", "4"))))
    assert.equal(2, (members("--remove", "3", "--voters", "1,2")))
    assert.equal(2, (members "--learner"))
    assert.is_nil(sent)
  end)

  it("does not take a voter's id in --add for a new address", function ()
    local code, _, err = members("--add", "2=h:6")
    assert.equal(1, code)
    assert.matches("2 is the voter at h:2.* above 5.*%-%-voters", err)
    assert.is_nil(sent)
    assert.equal(0, (members("--add", "2=h:2")))
    assert.equal(0, (members("--add", "4=h:6"))) -- corrects a failed --add
  end)

  it("knows no lag of a member that has confirmed nothing", function ()
    now.members[3].match, now.members[3].lag = 0, 7
    assert.matches("\n3 [^\n]* lag unknown\n", (select(2, members())))
  end)

  it("shows who is silent", function ()
    kill(3, 3e6, true)
    now.members[3].unreachable = "connection refused"
    local _, out = members()
    assert.matches("\n2 [^\n]* lag 0\n3 [^\n]* lag 0 SILENT for 3.0 s"
      .. " %(connection refused%)\n", out)
  end)

  describe("with a dead voter", function ()
    local function keeping(voters, ...)
      return members("--voters", voters, "--remove-several", "--timeout", "1ms",
        ...)
    end

    before_each(function ()
      kill(3, 3e9, true)
    end)

    it("gives up if the new voters would have no majority", function ()
      local code, _, err = keeping "1,3"
      assert.equal(1, code)
      assert.matches("%(silent: 3%).* nothing was changed; %-%-force", err)
      assert.is_nil(sent)
    end)

    it("does not take a new leader's or a full member's age for an answer",
      function ()
        kill(3, 0, false)
        now.members[3].match = 0
        assert.equal(1, (keeping "1,3"))
        now.members[3].match, now.members[3].disk_full = 7, true
        assert.equal(1, (keeping "1,3"))
        kill(4, 3e9, true)
        assert.equal(1, (keeping "1,2,3,4"))
        assert.is_nil(sent)
      end)

    it("makes the change with --force, or await_majority = false", function ()
      assert.equal(0, (keeping("1,3", "--force")))
      assert(raft.admin "d":set { voters = "1,3", await_majority = false })
    end)

    it("makes a change that leaves a majority", function ()
      for _, voters in ipairs { "1,2", "1,2,3,4", "1,2,3,6=h:6", "1,3=n:3" } do
        assert.equal(0, (keeping(voters)), voters)
      end
    end)

    it("tries a voter's new address, if the majority needs it", function ()
      assert.matches("%(silent: 3, 2 at n:2%)",
        (select(3, keeping "1,2=n:2,3")))
      assert.equal(1, (keeping "1,2=n:3,3")) -- another member answers there
      assert.is_nil(sent)
      assert.equal(0, (keeping "1,2,3=nowhere:3"))
      listeners["n:2"] = "denied" -- with TLS, and --dir has no certificate
      assert.equal(0, (keeping "1,2=n:2,3"))
    end)

    it("goes on when the voter answers, if only at its heartbeat", function ()
      local calls = 0
      on_members = function ()
        calls = calls + 1
        kill(3, calls < 4 and 3e9 or 0, false)
      end
      assert.equal(0, (keeping "1,3"))
      assert.equal(5, calls)
    end)
  end)
end)
