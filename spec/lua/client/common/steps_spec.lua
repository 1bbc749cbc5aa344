-- SPDX-License-Identifier: MIT
--
-- The steps of a command that waits. The spec plays the clock and the cluster.

local steps = require "raft.internal.client.common.steps"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local S, PAUSE = 1000 * 1000, 100 * 1000
local TICKET, TURN = { true, { ticket = "t" } }, { true, true }
local DONE, NOT_YET = { true, { result = 7 } }, { true, false }

local function failure(code, detail)
  return { nil, "message", code, detail }
end

-- Proposes a command whose requests get 'answers', each after its field 'us'.
-- Returns the results, and the task with its requests.
local function propose(answers, o)
  local task = { time = 0, client = { timeout_us = 5 * S,
    addresses = { "a" } } }
  function task.now() return task.time end
  function task.sleep(_, us) task.time = task.time + us end
  function task.copy(_, value) return { unpack(value) } end
  function task.is_over() return task.is_cancelled end
  function task.note_ticket(_, ticket) task.ticket = ticket end
  function task.send(_, _, value, ...)
    task[#task + 1] = { value = value, ticket = task.ticket, ... }
    local answer = assert(answers[#task], "an unexpected request")
    task.time = task.time + (answer.us or 0)
    task.is_cancelled = task.is_cancelled or answer.cancels
    return unpack(answer, 1, 4)
  end
  o = o or {}
  o.wait = o.wait or 10 * S
  return { steps.propose(task, { "take" }, o) }, task
end

describe("a command that waits", function()
  it("pauses and goes on after a request that did nothing", function()
    for _, code in ipairs { "busy", "not_leader", "overloaded",
                            "unreachable" } do
      local results, task = propose { failure(code), TICKET, failure(code),
        TURN, DONE }
      assert.same({ 7, 2 * PAUSE }, { results[2], task.time })
    end
  end)

  it("repeats a query in doubt, and an attempt only for a lock", function()
    for _, code in ipairs { "timeout", "unknown" } do
      assert.equal(7, propose { TICKET, failure(code), TURN, DONE }[2])
    end
    for _, code in ipairs { "timeout", "unknown", "result_lost" } do
      assert.equal(code, propose { failure(code) }[3])
      assert.equal(7, propose({ failure(code), DONE }, { is_lock = true })[2])
    end
    assert.equal("unknown", propose({ { nil, "", "unknown", cancels = true } },
      { is_lock = true })[3])
  end)

  it("says what else may have happened to the command", function()
    local function message(answers, o)
      return propose(answers, o)[2]
    end
    local full = failure("overloaded", { client_is_full = true })
    assert.equal("message", message { full })
    assert.matches("^message; an earlier call",
      message({ full }, { key = "k" }))
    assert.equal("message", message({ failure("busy", { refused = true }) },
      { key = "k" }))
    assert.matches("only begun to wait", message { failure "result_lost" })
    assert.matches("^message; an earlier attempt",
      message({ failure "timeout", full }, { is_lock = true }))
  end)

  it("ends at a refusal or its client's limit, whatever the code", function()
    for _, detail in ipairs { { refused = true }, { client_is_full = true } } do
      local busy = failure("busy", detail)
      assert.same(busy, (propose { busy }))
      assert.same(busy, (propose { TICKET, busy, TURN }))
    end
  end)

  it("stops trying when its wait has ended", function()
    local late = { nil, "", "unreachable", us = 10 * S }
    assert.equal("unreachable", propose { late }[3])
    local results = propose { TICKET, NOT_YET, late, TURN }
    assert.same({ "not_ready", { refused = true } }, { results[3], results[4] })
  end)

  it("never gives a request a time below its least", function()
    local _, task = propose({ { true, { ticket = "t" }, us = 11 * S }, TURN,
      DONE }, { is_lock = true })
    assert.same({ 10 * S, 1, 0 }, { task[1][4], task[2][5], task[3][4] })
    assert.is_nil(select(2, propose { DONE })[1][4])
  end)

  it("is urgent once it has a ticket, which its task knows", function()
    local _, task = propose { TICKET, TURN, DONE }
    assert.same({ "paced", "urgent" }, { task[1][3], task[3][3] })
    assert.same({ "t" }, { task[2].ticket, task.ticket })
  end)

  it("leaves the line within a second if it is cancelled", function()
    local _, task = propose { TICKET, { nil, "", "cancelled", cancels = true },
      TURN }
    assert.same({ S, nil, "urgent", value = { "line.leave", "t" },
      ticket = "t" }, task[3])
    assert.is_nil(task.ticket)
  end)
end)

describe("the option index", function()
  local function status(age)
    return { true, { leader_age_us = age, applied = age }, us = S }
  end

  it("trusts no member that may have restarted, and adds its time", function()
    local results = propose({ DONE, TURN, status(S), TURN, status(S + 1) },
      { index = true })
    assert.same({ index = S + 1, age_us = 2 * S + PAUSE }, results[3])
  end)

  it("is not sought after the call was cancelled", function()
    local results = propose({ DONE, { nil, "", "cancelled", cancels = true } },
      { index = true })
    assert.same({ true, 7, { age_us = PAUSE } }, results)
  end)
end)
