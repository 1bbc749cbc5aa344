-- SPDX-License-Identifier: MIT
--
-- toy_registers.lua - makes histories of transactions on registers.

local history = require "raft.history"
local random = require "raft.internal.support.random"
local toy_database = require "spec.lua.checker.transactions.toy_database"

local toy_registers = {}

--- Runs the toy database. The last element of a list is the register's value.
---@param given ToyOptions
---@param stale integer? one in so many reads shows any element instead
---@return History
function toy_registers.run(given, stale)
  local result, draw = history.new(), random.new(given.seed)
  for _, event in ipairs(toy_database.run(given):events()) do
    local steps = {}
    for i, step in ipairs(event.value or {}) do
      local list = step[3] or {}
      if step[1] == "append" then
        steps[i] = { "w", step[2], step[3] }
      elseif stale and list[1] and draw:number(stale) == 1 then
        steps[i] = { "r", step[2], list[draw:number(#list)] }
      else
        steps[i] = { "r", step[2], list[#list] }
      end
    end
    if event.type == "invoke" then
      result:invoke(event.process, "txn", nil, steps)
    elseif event.type == "ok" then
      result:ok(event.operation, steps)
    else
      result[event.type](result, event.operation)
    end
  end
  return result
end

--- Each key gets two blind writes, and each write a reader. Further reads tie
--- the keys together, so that a search has to guess.
---@param seed integer
---@param keys integer
---@return History
function toy_registers.puzzle(seed, keys)
  local result, draw, txns = history.new(), random.new(seed), {}
  for i = 1, 2 * keys do
    local reader = { { "r", i % keys, i } }
    for other = 1, 2 * keys do
      if other % keys ~= i % keys and draw:number(5 * keys) <= 9 then
        table.insert(reader, { "r", -other, 1 })
      end
    end
    table.insert(txns, draw:number(#txns + 1), reader)
    table.insert(txns, draw:number(#txns + 1),
      { { "w", i % keys, i }, { "w", -i, 1 } })
  end
  for i, steps in ipairs(txns) do
    result:ok(result:invoke(i, "txn", nil, steps), steps)
  end
  return result
end

return toy_registers
