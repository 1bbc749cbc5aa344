-- SPDX-License-Identifier: MIT
--
-- Playing the engine: actions, going back, limits, and Save.

local open = require "spec.lua.learn.play.player"
local replay = require "raft.internal.learn.play.replay"
local requests = require "raft.internal.learn.play.requests"

describe("a play", function()
  local player, leader, others

  before_each(function()
    player = open()
    leader, others = player:elect()
  end)

  after_each(function()
    player.play:close()
  end)

  local function with(limits, name, value)
    local old = limits[name]
    limits[name] = value
    finally(function() limits[name] = old end)
  end

  it("shows roles, timers, logs and the leader's indexes", function()
    assert.equal("ok", player:call("set x 1", leader).outcome)
    local own, other = player:member(leader), player:member(others[1])
    assert.same({ "leader", 2, 5, 5, 5, 5 },
      { own.role, own.term, own.last, own.durable, own.commit, own.applied })
    assert.same({ { 1, 1 }, { 2, 2 } }, own.log)
    assert.same({ id = others[1], next = 6, match = 5 }, own.peers[1])
    assert.is_false(own.timer)
    assert.is_true(other.timer[2] - other.timer[1] >= 250000)
    local frame, at = player:find "appends “set x 1” as entry 5 of term 2"
    assert.same({ index = 5, term = 2, kind = "command", text = "set x 1" },
      frame.entries[1])
    assert.equal(4, player:member(leader, at).durable)
  end)

  it("is quiet while only heartbeats travel #once", function()
    player:wait(300)
    local seen = #player.frames
    player:wait(500)
    assert.is_true(#player.frames > seen + 40)
    for i = seen + 1, #player.frames do
      assert.is_true(player.frames[i].quiet)
    end
  end)

  it("says whose copies count for a commit #once", function()
    local function next_answer()
      return player:await "hears that %d has stored entry".text
    end
    player:act("members", { voters = { leader, others[3], others[4] } })
    assert.matches("majorities of the old voters %(%d, %d, %d and %d%) and of"
      .. " the new ones %(%d and %d%) have", player:await "commits".text)
    assert.matches("but " .. others[1] .. " is no voter", next_answer())
  end)

  it("does not promise that a majority commits an old entry #once", function()
    player:call("set x 1", leader)
    player:act("isolate", leader)
    assert.matches("entry 5, but it counts copies only for entries of its own"
      .. " term 3$", player:await "hears that %d has stored entry".text)
  end)

  it("acts on the open run in the present", function()
    local run, take = player.play.session.run, player.take
    player:act("crash", { member = leader, frame = #player.frames })
    assert.equal(run, player.play.session.run)
    assert.equal(take, player.take)
    assert.equal("down", player:member(leader).state)
  end)

  it("replays each action from the saved file, with the same hash", function()
    local function sent()
      player:act("command", { text = '["set", "<b>", {"a": null}]' })
      local frame = player:await "appends “set"
      return (frame.sent or player:await "sends entries".sent)[1]
    end
    local dropped = sent()
    assert.same({ { index = 5, term = 2 } }, dropped.entries)
    assert.equal("lost", player:act("drop", { message = dropped.id })
      .frames[1].ended[1].lost)
    player:wait(200)
    local late = sent()
    assert.same({ { id = late.id, due = late.due + 7000 } },
      player:act("delay", { message = late.id, by = 7000 }).frames[1].held)
    assert.equal(late.due + 7000,
      player:await("^" .. late.to .. " appends entry 6").t)
    for _, verb in ipairs { "pause", "resume", "isolate", "rejoin", "crash",
      "start", "restart", "snapshot" } do
      player:act(verb, others[1])
      player:wait(40)
    end
    assert.same({ { 1, 2 } },
      player:act("cut", { from = 1, to = 2, both = false }).frames[1].cuts)
    assert.same({}, player:act "heal".frames[1].cuts)
    player:act("members", { voters = { leader, others[2], 6 },
      learners = { 7 } })
    player:wait(800)
    assert.same({ 7 }, player:member(6).learners)
    player:act("transfer", 6)
    player:await "^6 becomes the leader"
    assert.is_true(player:replay().ok)
  end)

  it("acts between two events of one microsecond in the past", function()
    local frame, at = player:find "votes for %d in term"
    assert.equal(frame.t, player.frames[at + 1].t)
    local next_voter, take = player.frames[at + 1].member, player.take
    player:act("crash", { member = next_voter, frame = at, t = frame.t })
    assert.same({ take + 1, at + 1 }, { player.take, #player.frames })
    assert.same({ frame = at + 1, t = frame.t }, player.go)
    assert.equal(frame.t, player:await "vote request .* is lost".t)
    player:replay()
  end)

  it("discards the actions of the future", function()
    local at = #player.frames
    player:call("set x 1", leader)
    player:act("crash", others[1])
    player:act("pause", { member = others[2], frame = at })
    assert.equal("null", player:call("get x", leader, "read").result)
    assert.equal("up", player:member(others[1]).state)
    assert.is_nil(select(2, player:replay()):find '"crash"')
  end)

  it("keeps the future if it refuses an action in the past #once", function()
    local count = #player.frames
    assert.equal("There is no leader to ask.",
      player:refusal("transfer", { member = 1, frame = 12 }))
    assert.equal(count, #player.frames)
  end)

  it("shows progress while it replays, and sends frames in parts", function()
    player:wait(500)
    with(requests.limits, "seconds", 0)
    player:act("heal", { frame = #player.frames - 1 })
    assert.is_true(#player.progress > 5)
    assert.is_true(player.progress[2] < player.progress[5])
    requests.limits.frames, player.take = 50, 0
    local first = player.play:answer { ["do"] = "look" }
    requests.limits.frames = 4000
    assert.same({ 50, true }, { #first.frames, first.more })
  end)

  for name, value in pairs { frames = 200, us = 900000 } do
    it("ends at its limit of " .. name .. ", and can go back #once", function()
      with(replay.limits, name, value)
      assert.matches("^A play ends after", player:wait(1e9).ended)
      assert.is_true(player.now < 2500000)
      assert.matches("Go back to act", player:refusal "heal")
      assert.is_nil(player:act("heal", { frame = 20 }).ended)
    end)
  end

  it("refuses wrong requests, and changes nothing #once", function()
    local count = #player.frames
    for expected, request in pairs {
      ["no such action"] = { "load", { path = "/etc/passwd" } },
      ["no such story"] = { "open", { story = "../../x" } },
      ["no such bug"] = { "bug", { name = "none" } },
      ["a time to run"] = { "run", { ["until"] = "1s" } },
      ["a member from 1 to 7"] = { "crash", { member = 1.5 } },
      ["is running"] = { "start", { member = 1 } },
      ["two different"] = { "cut", { from = 1, to = 1 } },
      ["Nothing is cut"] = { "rejoin", { member = 1 } },
      ["not in flight"] = { "drop", { message = 1 } },
      ["1 to 1000 bytes"] = { "command", { text = ("x"):rep(1001) } },
      ["invalid JSON"] = { "command", { text = "[1" } },
      ["one of: read"] = { "command", { text = "get x", kind = "lease" } },
      ["named twice"] = { "members", { voters = { 1 }, learners = { 1 } } },
      ["at least one"] = { "members", { voters = {} } },
    } do
      assert.matches(expected, player:refusal(request[1], request[2]))
    end
    assert.matches("another window",
      player.play:answer { ["do"] = "heal", take = 0 }.error)
    assert.equal(count, #player.play:playback().frames)
  end)

  it("uses clients again, so that commands have no limit #once", function()
    for i = 1, 3 do
      player:call("set x " .. i, leader)
    end
    assert.equal(1, select(2, player.play.session.run.handle:counts()))
  end)
end)
