-- SPDX-License-Identifier: MIT
--
-- Corners of the checks of promises, which the toy service does not reach.

local history = require "raft.history"
local promises = require "raft.internal.checker.promises"

-- Checks rows { process, f, input, output, outcome }.
local function check(model, names, rows)
  local h = history.new()
  for _, row in ipairs(rows) do
    local number = h:invoke(row[1], row[2], nil, row[3])
    if row[5] then
      h[row[5]](h, number)
    else
      h:ok(number, row[4])
    end
  end
  local result, message = promises.check(h.operations, model, names)
  return result and ("%s: %s"):format(result.verdict, result.text) or message
end

local function add(value, outcome)
  return { 1, "add", value, nil, outcome }
end

local function read(process, output)
  return { process, "read", nil, output }
end

local ENQUEUE, EMPTY = { 1, "enqueue", 1 }, { "final", "dequeue" }
local LOST, AGREE = { "no-lost-writes" }, { "replicas-agree" }
local ONCE, MONOTONIC = { "at-least-once" }, { "monotonic-reads" }

describe("promises:", function ()
  for _, row in ipairs {
    { "a later member does not make up for a loss", "set", LOST, "^broken",
      { add(7), read("final-1", {}), read("final-2", { 7 }) } },
    { "a string is not the list that it spells", "set", LOST, "^broken",
      { add "[7]", add { 7 }, read("final", { { 7 } }) } },
    { "a failed write explains no read", "set", LOST, "no%-invented",
      { add(7, "fail"), read("final", { 7 }) } },
    { "nor does a later one", "set", LOST, "no%-invented",
      { read(2, { 7 }), add(7), read("final", { 7 }) } },
    { "a counter is not negative", "counter", MONOTONIC, "no%-invented",
      { add(7), read(2, -1) } },
    { "a counter loses the fewest writes", "counter", LOST, ": 1 of 3 ",
      { add(5), add(1), add(1), read("final", 2) } },
    { "a counter need not show a later write", "counter", LOST, "^unknown",
      { add(5), read("final", 5), add(1) } },
    { "each enqueue needs its own delivery", "queue", ONCE, ": 1 of 2 ",
      { ENQUEUE, ENQUEUE, { 2, "dequeue", nil, 1 }, EMPTY } },
    { "a silent member may hold the rest", "queue", ONCE, "^unknown",
      { ENQUEUE, EMPTY, { "final-2", "dequeue", nil, nil, "fail" } } },
    { "counters at 0 show no agreement", "counter", AGREE, "^unknown",
      { add(7), read("final-1", 0), read("final-2", 0) } },
    { "nor do writes of unknown outcome", "set", AGREE, "^unknown",
      { add(7, "info"), read("final-1", { 7 }), read("final-2", { 7 }) } },
    { "a counter at 0 cannot go back", "counter", MONOTONIC, "^unknown",
      { read(2, 0), read(2, 0) } },
    { "nor can an empty register", "register", MONOTONIC, "^unknown",
      { read(2), read(2) } },
    { "adding 0 cannot be missed", "counter", { "read-your-writes" },
      "^unknown", { add(0), read(1, 0) } },
    { "no verdict outweighs a kept promise", "set", { LOST[1], AGREE[1] },
      "^unknown", { add(7), read("final", { 7 }) } },
    { "a broken one outweighs no verdict", "set", { AGREE[1], LOST[1] },
      "^broken", { add(7), read("final", {}) } },
    { "a counter only grows", "counter", LOST, "0 or more", { add(-1) } },
    { "a set is a list", "set", LOST, "a list as answer", { read(1, 7) } },
    { "a drain needs its answer", "queue", ONCE, "expected an answer",
      { ENQUEUE, { 1, "drain", nil, nil, "info" }, EMPTY } },
  } do
    it(row[1], function ()
      assert.matches(row[4], check(row[2], row[3], row[5]))
    end)
  end
end)
