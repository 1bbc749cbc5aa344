-- SPDX-License-Identifier: MIT
--
-- What the methods of a script and of its traps promise.

local lab = require "raft.lab"

-- A request becomes a note to each peer, a write, and two timers.
local function notes(node)
  local state = node.state
  state.term, state.role, state.log, state.commit = 0, "follower", {}, 0
  state.got, state.rang = "", ""
  node:on("note", function(message) state.got = state.got .. message.text end)
  node:on("request", function(request)
    for _, peer in ipairs(node.peers) do
      node:send(peer, { type = "note", term = 0, text = request.command[3] })
    end
    node:store("text", request.command[3])
    node:reply(request, true)
    node:after("short", "4ms", function() state.rang = state.rang .. "s" end)
    node:after("long", "5ms", function() state.rang = state.rang .. "l" end)
  end)
  state.stored = node.stored.text
  node:store("started", true) -- so that the file itself survives
  node:sync()
end

local function run(fn, seed)
  local has_ended = false
  local result = lab.scenario(1, { program = notes, members = 3, settle = false,
    script = function(s, cluster)
      local function say(text)
        s:request(1, { "set", "x", text })
      end
      local function state(id)
        cluster:sleep "10ms"
        return cluster:status(id).program
      end
      state(1)
      fn(s, say, state)
      has_ended = true
    end }):run { seed = seed }
  assert.is_nil(result.violation and result.violation.text)
  assert.is_true(has_ended)
end

describe("a trap", function()
  it("holds what matches, and delivers or copies the Nth", function()
    run(function(s, say, state)
      local held = s:hold { from = 1, to = { 2 },
        when = function(message) return message.text ~= "c" end }
      for text in ("abc"):gmatch "." do
        say(text)
      end
      assert.same({ "c", "abc" }, { state(2).got, state(3).got })
      held:copy(2)
      assert.equal("cb", state(2).got)
      held:deliver()
      assert.equal("cbab", state(2).got)
    end)
  end)

  it("drops by a field, until it is stopped", function()
    run(function(s, say, state)
      local dropped = s:drop { text = "a" }
      say "a"
      say "b"
      assert.equal("b", state(2).got)
      dropped:stop()
      say "a"
      assert.equal("ba", state(2).got)
    end)
  end)

  it("catches messages in flight, but none that have arrived", function()
    run(function(s, say, state)
      say "a"
      state(2)
      say "b"
      assert.equal(1, #s:drop { to = 2 })
      assert.equal("a", state(2).got)
    end)
  end)

  it("leaves a message to an earlier trap, unless it only watches", function()
    run(function(s, say, state)
      local held, dropped = s:hold { to = 2 }, s:drop {}
      local late, watched = s:hold {}, s:watch {}
      say "a"
      state(2)
      assert.same({ 1, 1, 0, 2 }, { #held, #dropped, #late, #watched })
    end)
  end)
end)

describe("a script", function()
  it("lets a follower's timers wait, except those below 5 ms", function()
    run(function(s, say, state)
      say "a"
      assert.equal("s", state(1).rang)
      s:free(1)
      assert.equal("sl", state(1).rang)
      s:as_usual(1)
      say "b"
      assert.equal("sls", state(1).rang)
    end)
  end)

  it("loses all that is not synced in a crash", function()
    for seed = 1, 10 do
      run(function(s, say, state)
        say "a"
        state(1) -- the write ends
        s:crash(1)
        s.cluster:restart(1)
        assert.is_nil(state(1).stored)
      end, seed)
    end
  end)
end)
