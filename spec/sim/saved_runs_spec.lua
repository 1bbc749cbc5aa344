-- SPDX-License-Identifier: MIT
--
-- Runs that earlier releases have saved or shrunk still fail as they did.

local sim_command = require "spec.support.sim_command"

-- Returns a directory with the files of a release, and one of them as run.lua.
local function open(release, name)
  local command = sim_command.open()
  finally(function() command:close() end)
  command:shell(("cp %s/spec/fixture/runs_%s/* . && mv %s.txt run.lua")
    :format(command.root, release, name))
  return command
end

-- Returns the output of a run, which must fail.
local function replay(release, name)
  local code, out = open(release, name):sim "run.lua --no-shrink"
  assert.equal(1, code, out)
  return out
end

-- Returns the error of a saved spec.
local function spec_error(command)
  return (select(3, command:shell(command:words():match "^%S+"
    .. " -e 'function it(_, body) body() end describe = it' run.lua")))
end

describe("a run of 1.1.0 #once", function()
  for _, row in ipairs {
    { "shop-saved",
      'entry 31, {"add", "tie", 79}: the total is 400 (at 3.053 s)' },
    { "shop-1-small",
      'entry 19, {"add", "hat", 84}: the total is 420 (at 1.606 s)' },
    { "story-saved",
      'entry 21, {"add", "hat", 53}: the total is 403 (at 6.105 s)' },
    { "story-1-small",
      'entry 17, {"add", "hat", 58}: the total is 403 (at 10.358 s)' },
  } do
    it("replays: " .. row[1], function()
      local out = replay("1.1.0", row[1])
      assert.equal(row[2], out:match "is broken after ([^\n]*)")
    end)
  end
end)

-- These need elections, restarts and snapshots. One more random draw or message
-- can make them pass, so a member's new behaviour needs a simulator option.
describe("a run of 1.3.0 #once", function()
  for _, row in ipairs {
    { "alarm-saved", "189, the timer ring: it returned false (at 307.444 s)" },
    { "deposed-saved", "the term has changed (at 6.860 s)" },
    { "deposed-1-small", "the term has changed (at 6.717 s)" },
    { "heir-1-small", "the heir leads (at 3.032 s)" },
    { "queue-1-small", '11 differently: "take" gives 1 here (at 1.442 s)' },
  } do
    it("replays: " .. row[1], function()
      assert.matches(row[2], replay("1.3.0", row[1]), 1, true)
    end)
  end
end)

describe("a run of 1.5.0 #once", function()
  it("replays with settings = 4 and a custom fault", function()
    assert.matches("the other server leads (at 7.414 s)",
      replay("1.5.0", "aside-1-small"), 1, true)
  end)
end)

describe("a run of 1.6.0 #once", function()
  for _, row in ipairs {
    { "doors-1-small", "the timer lock(1): it returned false (at 61.451 s)" },
    { "tickets-1-small", '["take"] gives 1 here (at 1.530 s)' },
    { "slow-1-small", "another member leads (at 4.246 s)" },
    { "test-g-set-1-small", "did not reach every member (at 21.011 s)" },
  } do
    it("replays: " .. row[1], function()
      assert.matches(row[2], replay("1.6.0", row[1]), 1, true)
    end)
  end

  for _, row in ipairs {
    { "doors_found_spec", '"doors lock" is broken after entry 11' },
    { "tickets_found_spec", "answers differently: 1, not 2" },
  } do
    it("replays: " .. row[1], function()
      assert.matches(row[2], spec_error(open("1.6.0", row[1])), 1, true)
    end)
  end
end)

describe("a run of 1.7.0 #once", function()
  for _, row in ipairs {
    { "rooms-1-small", "expire(101): it returned false (at 61.406 s)" },
    { "lamp-1-small", "a tick: it returned false (at 61.396 s)" },
    { "loan-1-small", "the first member leads again (at 33.798 s)" },
  } do
    it("replays: " .. row[1], function()
      assert.matches(row[2], replay("1.7.0", row[1]), 1, true)
    end)
  end

  -- Makes the timers longer, and shifts the ids.
  local EDIT = "sed -i 's/1min/1h/; s/100/200/; s/60000000/3600000000/'"
    .. " rooms.lua lamp.lua"

  it("follows an edit: rooms-1-small", function()
    local command = open("1.7.0", "rooms-1-small")
    command:shell(EDIT)
    local _, out = command:sim "run.lua --no-shrink"
    assert.matches("expire(201): it returned false", out, 1, true)
  end)

  for _, row in ipairs {
    { "rooms_found_spec", "expire(201): it returned false" },
    { "lamp_found_spec", '"lamps go off" is broken' },
  } do
    it("follows an edit: " .. row[1], function()
      local command = open("1.7.0", row[1])
      command:shell(EDIT)
      assert.matches(row[2], spec_error(command), 1, true)
    end)
  end
end)

describe("a run of 1.8.0 #all #once", function()
  it("replays: far-1-small", function()
    assert.matches("the reads took 1640034 us (at 4.686 s)",
      replay("1.8.0", "far-1-small"), 1, true)
  end)

  it("replays where luaraft test has kept it: club-1-small", function()
    local command = open("1.8.0", "club-1-small")
    command:shell "mkdir scenarios && mv run.lua scenarios"
    local code, out = command:sim "scenarios/run.lua --no-shrink"
    assert.equal(1, code, out)
    assert.matches('"b980"}: it returned false (at 1.474 s)', out, 1, true)
  end)
end)

describe("a run of 1.9.0 #all #once", function()
  it("replays: joint-1-small", function()
    assert.matches("a leader is back at 1377000 us",
      replay("1.9.0", "joint-1-small"), 1, true)
  end)

  it("replays where luaraft test has kept it: rooms-1-small", function()
    local command = open("1.9.0", "rooms-1-small")
    command:shell "mkdir scenarios && mv run.lua scenarios"
    local code, out = command:sim "scenarios/run.lua --no-shrink"
    assert.equal(1, code, out)
    assert.matches('{"let", "c"}: it returned false', out, 1, true)
  end)
end)

describe("a run of 1.10.0 #all #once", function()
  it("replays: results-1-small", function()
    assert.matches("the log has 1208 entries (at 3.455 s)",
      replay("1.10.0", "results-1-small"), 1, true)
  end)
end)
