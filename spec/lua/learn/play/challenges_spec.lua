-- SPDX-License-Identifier: MIT
--
-- Each challenge can be solved, but not by waiting or by a near miss.

local challenges = require "raft.internal.learn.play.challenges"
local open = require "spec.lua.learn.play.player"
local requests = require "raft.internal.learn.play.requests"

local function begin(name)
  local player = open { challenge = requests.challenge(name) }
  return player, player:elect()
end

local function verdict(player)
  return (player:find "solved" or {}).solved
end

describe("the challenge #once", function()
  for _, challenge in ipairs(challenges) do
    it(challenge.name .. " is not solved by waiting or by a command", function()
      local player = begin(challenge.name)
      assert.equal("ok", player:call "set x 1".outcome)
      player:wait(600)
      assert.is_nil(verdict(player))
    end)
  end

  it("step_down counts a lost majority, but no crash or transfer", function()
    local player, leader, others = begin "step_down"
    assert.equal("Not in this challenge.",
      player:refusal("transfer", { member = others[1] }))
    player:act("restart", leader)
    leader = player:elect()
    assert.is_nil(verdict(player))
    player:act("isolate", leader)
    local frame = player:await "steps down: no majority answered in time"
    assert.matches("Member " .. leader .. " has stepped down", frame.solved)
  end)

  it("a solution is undone with the future that held it", function()
    local player, leader = begin "step_down"
    local before = #player.frames
    player:act("isolate", leader)
    player:await "steps down"
    player:act("heal", { frame = before })
    player:wait(1500)
    assert.is_nil(verdict(player))
  end)

  it("two_leaders counts an isolated leader, but no paused one", function()
    local player, leader = begin "two_leaders"
    player:act("pause", leader)
    local second = player:elect()
    player:act("restart", leader)
    player:wait(200)
    assert.is_nil(verdict(player))
    player:act("isolate", second)
    assert.matches("both lead", player:await "becomes the leader".solved)
  end)

  it("behind counts only a refusal because of the log", function()
    local player, leader, others = begin "behind"
    player:act("cut", { from = leader, to = others[1] })
    player:await "refuses .*: it has just heard from leader"
    assert.is_nil(verdict(player))
    player:call("set x 1", leader)
    for _, id in ipairs { leader, others[3], others[4] } do
      player:act("crash", id)
    end
    assert.matches("has refused " .. others[1],
      player:await "both logs end in term 2, but its own at index 5".solved)
  end)

  it("stale_read counts only a value that was replaced before", function()
    local player, leader, others = begin "stale_read"
    for _, text in ipairs { "delete x", "set x two words", 'set x ["a","b"]',
      "set x " .. ("a"):rep(56) } do
      assert.matches("write with set KEY VALUE",
        player:refusal("command", { text = text }))
    end
    player:call("set x 1", leader)
    player:wait(200)
    player:act("isolate", others[1])
    player:act("command", { text = "set x 2", member = others[1] })
    assert.equal("1", player:call("get x", others[2], "stale").result)
    player:call("set x 1", leader) -- the same value again
    player:wait(200)
    assert.equal("1", player:call("get x", others[1], "stale").result)
    assert.equal("null", player:call("get y", others[1], "stale").result)
    player:act("command", { text = "set x 3", member = leader })
    assert.equal("1", player:call("get x", others[1], "stale").result)
    player:await "“set x 3” returns"
    assert.equal("3", player:call("get x", leader, "read").result)
    assert.is_nil(verdict(player))
    player:act("crash", others[3])
    player:act("command", { text = "set x 1", member = others[3] })
    player:await "“set x 1” fails"
    player:call("get x", others[1], "stale")
    assert.matches("“get x” has returned 1", verdict(player))
  end)

  it("minority counts no command from before the third crash", function()
    local player, leader, others = begin "minority"
    player:act("crash", others[2])
    player:act("crash", others[3])
    player:act("command", { text = "set x 1", member = leader })
    player:await "commits"
    player:act("crash", others[4])
    player:await "succeeds"
    assert.is_nil(verdict(player))
    player:act("start", others[4])
    player:act("members", { voters = { leader, others[1], others[4] } })
    player:wait(600)
    player:act("crash", others[4])
    player:call("set x 2", leader)
    assert.matches("“set x 2” is committed with only", verdict(player))
  end)

  -- Steps (a) and (b) of the figure. Returns S1 to S5.
  local function diverge(player, s1, others)
    local s2, rest = others[1], {}
    player:wait(200)
    for i = 2, 4 do
      player:act("cut", { from = s1, to = others[i] })
    end
    player:act("command", { text = "set x 1", member = s1 })
    player:await("^" .. s2 .. " has synced its log")
    player:act("crash", s1)
    player:act("crash", s2)
    local s5 = player:await "becomes the leader".member
    for i = 2, 4 do
      rest[#rest + 1] = others[i] ~= s5 and others[i] or nil
    end
    return s1, s2, rest[1], rest[2], s5
  end

  it("figure_8 does not count an entry that only two members had", function()
    local player, leader, others = begin "figure_8"
    local s1, s2 = diverge(player, leader, others)
    player:act "heal"
    player:act("start", s1)
    player:act("start", s2)
    player:await "discards entry 5"
    player:wait(500)
    assert.is_nil(verdict(player))
  end)

  it("figure_8 is solved as in the paper, and can be saved", function()
    local player, leader, others = begin "figure_8"
    local s1, s2, s3, s4, s5 = diverge(player, leader, others)
    player:act("isolate", s5)
    player:wait(15)
    player:act("crash", s5)
    player:act("crash", s4)
    player:act "heal"
    player:act("start", s1)
    player:act("start", s2)
    player:await("^" .. s3 .. " appends entry 5")
    player:act("crash", s1)
    player:act("crash", s2)
    player:act("start", s4)
    player:act("start", s5)
    player:await("^" .. s3 .. " discards entry 5: its entry 5 is of term 2")
    assert.is_nil(verdict(player))
    assert.matches("Entry 5 of term 2 was on the disks of %d, %d and %d",
      player:await "commits".solved)
    assert.is_true(player:replay().ok)
  end)
end)
