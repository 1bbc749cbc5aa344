-- SPDX-License-Identifier: MIT
--
-- The steps of a watch, which raft.client and raft.plain share.

local steps = require "raft.internal.client.common.steps"

-- Runs a watch whose requests end with 'codes'. Returns the waits of these
-- requests, and what on_contact was told after which of them.
local function watch(codes)
  local waits, told = {}, {}
  local task = { client = { timeout_us = 5e6 }, sleep = function() end,
    is_over = function() return false end }
  function task.send(...)
    waits[#waits + 1] = select(8, ...)
    local code = codes[#waits] or "cancelled"
    if code == "ok" then
      return true, { events = {}, position = "1-1" }
    end
    return nil, "message", code
  end
  steps.of_watch("topic", { on_contact = function(...)
    told[#told + 1] = { #waits, ... }
  end }, error)(task)
  return waits, told
end

describe("a watch with on_contact", function()
  it("tells once that it has lost the cluster, and has found it", function()
    local waits, told = watch { "ok", "timeout", "unreachable", "not_leader",
      "ok", "ok" }
    assert.same({ { 3, false, "message", "unreachable" }, { 5, true } }, told)
    assert.same({ 1, 5e6, 1, 1, 1, 5e6, 5e6 }, waits)
  end)

  it("says nothing if another member answers", function()
    assert.same({}, (select(2, watch { "ok", "timeout", "ok", "timeout" })))
  end)

  it("tells after one timeout that it has never had contact", function()
    assert.same({ { 1, false, "message", "unreachable" } },
      (select(2, watch { "unreachable" })))
  end)
end)

describe("a watch", function()
  -- Runs a watch whose requests get 'answers'; false is a timeout. The call is
  -- cancelled while the last one is under way.
  local function run(answers, o)
    local task = { client = { timeout_us = 5e6 }, pauses = 0 }
    function task.sleep() task.pauses = task.pauses + 1 end
    function task.is_over() return #task >= #answers end
    function task.send(_, _, question)
      task[#task + 1] = question
      if answers[#task] then
        return true, answers[#task]
      end
      return nil, "message", #task > #answers and "cancelled" or "timeout"
    end
    task.code = select(3, steps.of_watch("t", o, error)(task))
    return task
  end
  local NONE = { events = {}, position = "1-1" }

  it("goes on from the last position, after a pause if it failed", function()
    local task = run({ NONE, false }, { prefix = "p" })
    assert.same({ "events", "t" }, task[1])
    assert.same({ "events", "t", "1-1", "p" }, task[3])
    assert.equal(1, task.pauses)
  end)

  it("ends at a machine that is no service", function()
    assert.equal("unsupported", run({ { "anything" } }, {}).code)
  end)

  it("tells nothing about contact once it is cancelled", function()
    local told = {}
    local o = { on_contact = function(has) told[#told + 1] = has end }
    run({ false }, o)
    run({ false, NONE }, o)
    assert.same({ false }, told)
  end)
end)

describe("a call that follows a reported failure", function()
  local ANSWER = { events = {}, cursor = "c", more = true, items = {},
    removals = {} }
  for name, case in pairs { watch = { steps.of_watch, "a", "b" },
    follow = { steps.of_follow, { "a" }, { "b" } },
    mirror = { require("raft.internal.client.common.mirror").steps, "a",
      "b" } } do
    it("has contact, by its subject or callback: " .. name, function()
      local client, told = { timeout_us = 5e6 }, {}
      local function note(has) told[#told + 1] = has end
      local function run(subject, answers, on_contact)
        local body, report = case[1](subject,
          { on_contact = on_contact or function(has) note(has) end }, error)
        report(body { client = client, is_over = function() end,
          copy = function(_, value) return value end,
          now = function() return 0 end,
          send = function()
            answers = answers - 1
            if answers < 0 then
              return nil, "message", "denied"
            end
            return true, ANSWER
          end })
      end
      run(case[2], 0)
      run(case[2], 2, note)
      run(case[3], 2, note)
      run(case[2], 2)
      assert.same({ false, true, false, true, false, false }, told)
    end)
  end
end)
