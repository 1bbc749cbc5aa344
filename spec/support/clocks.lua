-- SPDX-License-Identifier: MIT
--
-- clocks.lua - makes the joined files of clients with a coarse clock, and
-- judges them by brute force.

local history = require "raft.history"
local json = require "raft.internal.support.json"
local naive = require "spec.support.naive_check"
local random = require "raft.internal.support.random"
local whole_file = require "spec.support.whole_file"

local clocks = {}

local WORDS = { register = { "read", "write" }, counter = { "read", "add" },
  ["cas-register"] = { "read", "write", "cas" },
  append = { "read", "append" }, queue = { "dequeue", "enqueue" } }

-- Gives the operations their results, in the order of their moments 'at'.
local function execute(operations, model)
  local sorted, states = {}, {}
  for i, one in ipairs(operations) do
    sorted[i] = one
  end
  table.sort(sorted, function (a, b) return a.at < b.at end)
  for _, one in ipairs(sorted) do
    if one.outcome ~= "fail" then
      states[one.key], one.output = select(2,
        model.step(states[one.key] or model.init(), one.f, one.input))
    end
  end
end

--- Returns the operations of a run, client after client. Each takes about 100
--- microseconds, and may take effect up to o.skew too early or too late.
---@param o table seed, clients, each, and optionally model, keys, values
--- (default: unique), tick, skew and has_errors
---@return table[]
function clocks.run(o)
  local generator, operations = random.new(o.seed), {}
  local words, tick, skew = WORDS[o.model or "register"], o.tick or 1,
    o.skew or 0
  local function draw(most)
    return generator:number(most)
  end
  for process = 1, o.clients do
    local now = draw(100)
    for _ = 1, o.each do
      local number, at = #operations + 1, now + draw(100)
      local finish = at + draw(100)
      local one = { process = process, f = words[draw(#words)],
        key = draw(o.keys or 1), call = now - now % tick,
        finish = finish - finish % tick,
        at = at + draw(2 * skew + 1) - skew - 1 + number / 2 ^ 24,
        outcome = o.has_errors and ({ "info", "fail" })[draw(12)] or "ok" }
      if one.f == "cas" then
        one.input = { draw(o.values), draw(o.values) }
      elseif one.f ~= words[1] then
        one.input = o.values and draw(o.values) or number
      end
      operations[number], now = one, finish + draw(10)
    end
  end
  execute(operations, naive.models[o.model or "register"])
  return operations
end

--- Writes operations to a file, and reads it in the order of its times.
---@param operations table[]
---@return History
function clocks.read(operations)
  local path, lines = os.tmpname(), {}
  for _, one in ipairs(operations) do
    table.insert(lines, json.encode { process = one.process, type = "invoke",
      f = one.f, key = one.key, value = one.input, time = one.call,
      age = one.age })
    table.insert(lines, json.encode { process = one.process, type = one.outcome,
      f = one.f, key = one.key, value = one.output, time = one.finish })
  end
  whole_file.write(path, table.concat(lines, "\n"))
  local h = assert(history.read(path, { order = "time" }))
  os.remove(path)
  h.initial = nil -- the reader guesses 0 if a counter was only read
  return h
end

local function may_be_next(left, at)
  for i, other in ipairs(left) do
    if other.outcome == "ok" and (other.finish < left[at].call
       or i < at and other.process == left[at].process) then
      return false
    end
  end
  return left[at].outcome ~= "fail"
end

--- Tries every order of the operations on all keys together.
---@param left table[] operations
---@param name string of the model
---@param states table? by key
---@return boolean
function clocks.has_order(left, name, states)
  local model, is_done = naive.models[name], true
  states = states or {}
  for at, one in ipairs(left) do
    is_done = is_done and one.outcome ~= "ok"
    local before = states[one.key]
    local ok, after = naive.explains(model, one, before or model.init())
    if ok and may_be_next(left, at) then
      states[table.remove(left, at).key] = after
      ok = clocks.has_order(left, name, states)
      states[one.key] = before
      table.insert(left, at, one)
      if ok then
        return true
      end
    end
  end
  return is_done
end

return clocks
