-- SPDX-License-Identifier: MIT
--
-- promises.lua - luaraft check --promises.

local check_report = require "raft.check_report"
local list = require "raft.internal.support.list"
local objects = require "raft.internal.checker.promises.objects"
local promises = require "raft.internal.checker.promises"

local cli_promises = {}

local NAMES = { noun = "promises", example = "no-lost-writes,replicas-agree" }

--- Gives each workload of a file, as its field 'promises', those of the option
--- that its model can make. A workload without any must be linearizable.
---@param parts { history: History, promises: string[]? }[]
---@param args table the parsed command line
---@return string? message the option is wrong
function cli_promises.assign(parts, args)
  local names, problem = list.read(args.promises, NAMES)
  if not names then
    return problem
  elseif args.initial or args.isolation then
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

--- Returns whether a history lacks the final reads of a workload.
---@param h History
---@return boolean
function cli_promises.is_foreign(h)
  for _, operation in h:each() do
    if objects.is_final(operation.process) then
      return false
    end
  end
  return true
end

---@param checked Checked
function cli_promises.json(checked)
  return { model = checked.history.model, promises = checked.result.promises }
end

---@param checked Checked
function cli_promises.text(checked)
  local h, result = checked.history, checked.result
  local text = ("%s (%s, %d operations)\n%s"):format(
    check_report.verdict(result.verdict), h.model, h:count(),
    promises.text(result))
  for _, row in ipairs(result.promises) do
    if row.explanation then
      text = text .. "\n" .. row.explanation:gsub("[^\n]+", "  %0") .. "\n"
    end
  end
  return text
end

return cli_promises
