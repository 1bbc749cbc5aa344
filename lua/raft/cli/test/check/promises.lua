-- SPDX-License-Identifier: MIT
--
-- promises.lua - luaraft check --promises.

local exit_code = require "raft.support.exit_code"
local json = require "raft.support.json"
local list = require "raft.support.list"
local objects = require "raft.check.promises.objects"
local promises = require "raft.check.promises"
local ties = require "raft.check.ties"

local cli_promises = {}

local CODES = { kept = 0, broken = 1, unknown = 3 }
local NAMES = { noun = "promises", example = "no-lost-writes,replicas-agree" }

--- Gives each workload of a file, as its field 'promises', those of the option
--- that its model can make. A workload without any must be linearizable.
---@param parts { history: History, promises: string[]? }[]
---@param given table the parsed command line
---@return string? message the option is wrong
function cli_promises.assign(parts, given)
  local names, problem = list.read(given.promises, NAMES)
  if not names then
    return problem
  elseif given.initial or given.isolation then
    return "expected neither --initial nor --isolation with it"
  end
  for _, name in ipairs(names) do
    local is_made = false
    for _, part in ipairs(parts) do
      if not promises.problem(part.history.model, { name }) then
        part.promises, is_made = part.promises or {}, true
        table.insert(part.promises, name)
      end
    end
    if not is_made then
      return promises.problem(parts[1].history.model, { name })
    end
  end
end

local function check(h, names)
  local is_foreign = true
  for _, operation in h:each() do
    is_foreign = is_foreign and not objects.is_final(operation.process)
  end
  return ties.decide(h, function (ordered)
    return promises.check(ordered.operations, h.model, names, is_foreign)
  end)
end

--- Checks one history and prints the result.
---@param io { out: function, err: function }
---@param path string
---@param part { history: History, name: string?, promises: string[] }
---@param given table the parsed command line
---@return integer exit_code
function cli_promises.report(io, path, part, given)
  local h = part.history
  local place = part.name and path .. ": " .. part.name or path
  local result, message = check(h, part.promises)
  if not result then
    io.err(("luaraft check: %s: %s, in the model %s\n"):format(place, message,
      h.model))
    return exit_code.USAGE
  elseif given.json then
    io.out(json.encode { file = path, workload = part.name, model = h.model,
      verdict = result.verdict, operations = h:count(), notes = h.notes,
      promises = result.promises } .. "\n")
    return CODES[result.verdict]
  end
  io.out(("%s: %s (%s, %d operations)\n%s"):format(place, result.verdict,
    h.model, h:count(), promises.text(result)))
  for _, row in ipairs(result.promises) do
    if row.explanation then
      io.out("\n" .. row.explanation:gsub("[^\n]+", "  %0") .. "\n")
    end
  end
  return CODES[result.verdict]
end

return cli_promises
