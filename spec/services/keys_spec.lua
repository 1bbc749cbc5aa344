-- SPDX-License-Identifier: MIT
--
-- Commands that wait and have an idempotency key, on a single instance.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local steps = require "raft.internal.client.common.steps"

local TAKE = { "take", "q", "1h" }

describe("a command with a key that waits", function()
  local rig, kept, roll_calls

  -- Applies a command as members do: once for each key.
  local function propose(command, key)
    local _, bytes = core.encode(command)
    assert.is_true(#key <= 255)
    kept[key] = kept[key] or { bytes, (rig:apply { command = command }) }
    if kept[key][1] ~= bytes then
      return nil, "the key was used with another command", "conflict"
    end
    return true, kept[key][2]
  end

  -- Waits for a job, which comes after 'roll_calls' needless turns.
  local function take(key)
    local task = { now = function() return 0 end,
      copy = function(_, value) return value end }
    function task.send(_, method, value, _, attempt_key)
      if method == "propose" then
        return propose(value, attempt_key)
      elseif roll_calls == 0 then
        rig:run("put", "q", "job")
      end
      roll_calls = math.max(0, roll_calls - 1)
      return true, true
    end
    return steps.propose(task, TAKE, { key = key, wait = 1 })
  end

  before_each(function()
    rig, kept, roll_calls = Rig.new "raft.services.queue", {}, 0
  end)

  it("does not meet the key of another call", function()
    assert(propose({ "put", "other", 1 }, "order#2"))
    assert.equal("job", select(2, assert(take "order")).value)
  end)

  it("answers any number of roll calls, and is applied once", function()
    local key = ("k"):rep(240)
    roll_calls = 120
    local _, job = assert(take(key))
    assert.same(job, (select(2, take(key))))
  end)

  it("is a conflict with a call that does not wait", function()
    assert(propose({ "put", "other", 1 }, "k"))
    assert.equal("conflict", (select(3, take "k")))
  end)
end)
