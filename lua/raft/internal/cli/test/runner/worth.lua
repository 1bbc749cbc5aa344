-- SPDX-License-Identifier: MIT
--
-- worth.lua - says what the pass of a machine is worth. It changes no verdict.

local coverage = require "raft.coverage"
local input = require "raft.internal.support.input"
local literals = require "raft.internal.fuzz.static.literals"

local worth = {}

local RARE = 10 -- fewer successes have hardly tested a command
local SHOWN = 3 -- items of a list

---@class raft.cli.test.Worth
---@field invariants integer how many of the author's were checked
---@field guessed boolean the calls of the author's commands were guessed
---@field rare_commands { name: string, succeeded: integer }[]
---@field missed_refusals { code: string, file: string, line: integer }[]

local function rare_commands(machine, search, driven)
  local list = {}
  for _, handler in ipairs(machine.command) do
    local name = handler.name
    local count = (search.handlers[name] or 0) + (driven.handlers[name] or 0)
    if count < RARE and not handler.is_built_in then
      table.insert(list, { name = name, succeeded = count })
    end
  end
  return list
end

local function has_guesses(machine)
  for _, handler in ipairs(machine.command) do
    if not (handler.is_built_in or handler.types)
       and (handler.parameters[1] or handler.takes_more) then
      return true
    end
  end
  return not machine.command[1] -- a plain machine declares nothing
end

-- Tests try to make valid calls, so they need not reach the code "invalid".
local function missed_refusals(result)
  local list, is_listed = {}, { invalid = true }
  for _, file in ipairs((result.coverage or {}).files or {}) do
    for _, one in ipairs(literals.refusals(input.read(file.path) or "")) do
      if not (result.search.refusals[one.code] or is_listed[one.code]) then
        is_listed[one.code], one.file = true, file.path
        table.insert(list, one)
      end
    end
  end
  return list
end

local function listed(items, show)
  local texts = {}
  for at = 1, math.min(#items, SHOWN) do
    texts[at] = show(items[at])
  end
  return table.concat(texts, ", ")
    .. (#items > SHOWN and (" and %d more"):format(#items - SHOWN) or "")
end

local function first_line(known, result)
  local text = ("%d calls; %d invariant%s"):format(result.search.calls,
    known.invariants, known.invariants == 1 and "" or "s")
  local lines = result.coverage
  if not lines then
    return text
  end
  text = ("%s; %d of %d lines ran%s"):format(text, lines.ran, lines.lines,
    coverage.caveats(lines))
  local missed = {}
  for _, file in ipairs(lines.files) do
    for _, range in ipairs(file.missed) do
      table.insert(missed, ("%s:%d%s"):format(file.path, range[1],
        range[2] > range[1] and ("-%d"):format(range[2]) or ""))
    end
  end
  return missed[1] and text .. "; never: " .. listed(missed, tostring) or text
end

local function basis_line(known)
  local parts = {}
  if known.invariants == 0 then
    table.insert(parts, "no invariant of your own was checked: add a"
      .. " service.invariant")
  end
  if known.guessed then
    table.insert(parts, "the calls were guessed: declare their arguments, or"
      .. " write commands(random)")
  end
  return parts[1] and table.concat(parts, "; ")
end

local function gaps_line(known)
  local parts = {}
  if known.rare_commands[1] then
    table.insert(parts, "few successes: " .. listed(known.rare_commands,
      function(command)
        return ("%s %d"):format(command.name, command.succeeded)
      end))
  end
  if known.missed_refusals[1] then
    table.insert(parts, "refusals that the search never got: "
      .. listed(known.missed_refusals, function(refusal)
        return ("%s (%s:%d)"):format(refusal.code, refusal.file, refusal.line)
      end))
  end
  return parts[1] and table.concat(parts, "; ") .. "; cover that in a spec"
end

--- Returns the case of a search that has passed.
---@param result table the JSON of luaraft sim
---@param machine raft.machine.Description
---@return raft.cli.test.Case
function worth.case(result, machine)
  local driven = result.driven or { handlers = {} } -- if no seed had time
  local known = { invariants = machine.own_invariants,
    guessed = driven.is_guessed == true and has_guesses(machine),
    rare_commands = rare_commands(machine, result.search, driven),
    missed_refusals = missed_refusals(result) }
  local advice = { basis_line(known) }
  advice[#advice + 1] = gaps_line(known)
  return { verdict = "passed", text = first_line(known, result), worth = known,
    advice = table.concat(advice, "\n") }
end

return worth
