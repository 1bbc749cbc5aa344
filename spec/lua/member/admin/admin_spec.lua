-- SPDX-License-Identifier: MIT
--
-- Tests the requests that admin:set sends, and the arguments it rejects
-- locally.
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local raft = require "raft"

describe("admin:set", function ()
  local ask, now, sent = core.ask, nil, nil

  before_each(function ()
    sent = nil
    now = { role = "leader", changing = false, index = 7, leader = 1,
      members = {
        { id = 1, voter = true }, { id = 2, voter = true },
        { id = 3, voter = true }, { id = 4, learner = true },
        { id = 5, outgoing = true },
      } }
    for _, member in ipairs(now.members) do
      member.match, member.heard_age_us = 7, 0
    end
    core.ask = function (_, method, params) -- luacheck: ignore 122
      if method == "members" then
        return now
      elseif method == "status" then
        return { id = 2 }
      end
      sent = select(2, assert(core.decode(params)))[1]
      return { index = 8 }
    end
  end)

  after_each(function ()
    core.ask = ask -- luacheck: ignore 122
  end)

  it("refuses to remove several members when that was asked for", function ()
    local admin = raft.admin "d"
    assert(admin:set { voters = { 1, 2, 3 } })
    assert(admin:set { voters = { 1, { 2, "h:2" } }, learners = { 4 } })
    assert(admin:set { voters = { 1 }, learners = { 2, 3, 4 } })
    sent = nil
    local ids = { first = 1, second = 2 }
    local ok, message, code, detail = admin:set { remove_several = false,
      -- The deliberate typo "thrid" gives nil, so 'voters' has two elements.
      voters = { ids.first, ids.second, ids.thrid } }
    assert.same({ nil, "this would remove members 3, 4 for good; that is"
      .. " more than one, and remove_several is false", "invalid", "3" },
      { ok, message, code, detail.removes[1] })
    assert.is_nil(sent)
    assert(admin:set { voters = { 1, 2 } })
    assert.same({ 1, 2 }, sent.voters)
    assert.is_nil(sent.remove_several)
  end)

  it("does not leave a majority of the voters to silent members", function ()
    local admin = raft.admin "d"
    now.members[2].heard_age_us = 3600e6
    local _, message, code = admin:set { voters = { 1, 2 }, timeout = "1ms" }
    assert.same({ "no majority of the new voters answers (silent: 2), so the"
      .. " change would stop the cluster; nothing was changed", "timeout" },
      { message, code })
    assert.is_nil(sent)
    assert(admin:set { voters = { 1, 2 }, await_majority = false })
  end)

  it("leaves to the member what that refuses, or has accepted", function ()
    local admin = raft.admin "d"
    for key, value in pairs { role = "follower", changing = true } do
      local was = now[key]
      now[key] = value
      assert(admin:set { voters = { 1 }, remove_several = false })
      now[key] = was
    end
    assert(admin:set { voters = {} })
    assert(admin:set { lease = "0ms" })
  end)

  it("takes the texts of luaraft members as well as tables", function ()
    local admin = raft.admin "d"
    local function sends(given)
      given.await_majority = false
      assert(admin:set(given))
      return sent
    end
    assert.same(sends { voters = { 1, 2, { 4, "h:4" } }, learners = { 3 },
      priorities = { { 1, 200 }, { 2, 0 } }, lease = "200ms" },
      sends { voters = "1,2,4=h:4", learners = "3", priorities = "1=200,2=0",
        lease = "on" })
    assert.same(sends { voters = { 1 }, lease = "0ms" },
      sends { voters = "1", learners = "none", lease = "off" })
    assert.same({ { 4, "h:4" } }, sends({ voters = { "4=h:4" } }).voters)
    assert.same({ nil, "priorities: expected a priority from 0 to 1000 such as"
      .. " 1=200, got 1=2000; example: 1=200,3=0", "malformed" },
      { admin:set { priorities = "1=2000" } })
    assert.has_error(function () admin:set { voters = 4 } end)
  end)

  it("refuses a list with a hole", function ()
    local ok, message, code = raft.admin "d":set { voters = { 1, nil, 3 } }
    assert.same({ nil, "voters: expected members without holes, got 2 up to"
      .. " number 3", "malformed" }, { ok, message, code })
    assert.is_nil(sent)
  end)

  it("ignores no address, like raft.join", function ()
    for message, to in pairs {
      ["expected addresses without holes, got 2 up to number 3"]
        = { "h:1", nil, "h:3" },
      ["expected the address of a member, got none"] = {},
    } do
      assert.same({ nil, message, "invalid" },
        { raft.join { id = 7, dir = "d", to = to } })
    end
  end)
end)

describe("admin:step_down", function ()
  local ask, now, asked = core.ask, nil, nil

  before_each(function ()
    now, asked = { id = 1, leader = 2 }, {}
    core.ask = function (_, method) -- luacheck: ignore 122
      asked[#asked + 1] = method
      if method == "step_down" then
        return true
      elseif now then
        return now
      end
      return nil, "no member runs in d", "unreachable"
    end
  end)

  after_each(function ()
    core.ask = ask -- luacheck: ignore 122
  end)

  local function step_down(given)
    return { raft.admin("d"):step_down(given) }
  end

  it("returns true twice, after one request", function ()
    assert.same({ true, true }, step_down())
    assert.same({ "step_down" }, asked)
  end)

  it("with_leader returns the new leader, if one is known", function ()
    assert.same({ true, { leader = 2 } }, step_down { with_leader = true })
    for _, leader in ipairs { 0, 1 } do
      now.leader = leader
      assert.same({ true, {} }, step_down { with_leader = true })
    end
    now = nil
    assert.same({ true, {} }, step_down { with_leader = true })
  end)

  it("luaraft step-down prints true, or with --json an object", function ()
    local function run(...)
      local code, out = command_line.run { "step-down", "--dir", "d", ... }
      return { code, out }
    end
    assert.same({ 0, "true\n" }, run())
    assert.same({ 0, '{"leader":2}\n' }, run "--json")
    now.leader = 0
    assert.same({ 0, "{}\n" }, run "--json")
  end)
end)
