-- SPDX-License-Identifier: MIT
--
-- faults.lua - luaraft chaos --faults: prints which faults the members of
-- each scenario can have on this computer.

local abilities = require "raft.internal.chaos.external.abilities"
local json = require "raft.internal.support.json"
local scenario = require "raft.scenario"

local faults = {}

local LINE = "  %-12s %-6s %-6s %s"

local function text_of(label, rows)
  local lines = { label, LINE:format("nemesis", "named", "in mix", "") }
  for _, row in ipairs(rows) do
    local notes = { row.kinds and table.concat(row.kinds, ", ") }
    notes[#notes + 1] = row.need and "needs " .. row.need
    lines[#lines + 1] = LINE:format(row.target and "on " .. row.target
      or row.nemesis, row.possible and "yes" or "no",
      row.in_mix and "yes" or "no", table.concat(notes, ": "))
  end
  return (table.concat(lines, "\n") .. "\n"):gsub(" +\n", "\n")
end

local function rows_of(subject, args)
  if scenario.resolve(subject.scenario).program then
    error("--faults: expected members of luaraft or a driver, got a program", 0)
  end
  return abilities.of(subject.scenario, { members = args.members,
    namespaces = args.namespaces or nil })
end

--- Prints the faults of all scenarios.
---@param io { out: function, err: function }
---@param list table[] see cli/test/sim/subjects.lua
---@param args table the parsed command line
---@return integer exit_code
function faults.run(io, list, args)
  local code = 0
  for _, subject in ipairs(list) do
    local ok, rows = pcall(rows_of, subject, args)
    if not ok then
      code = 1
      io.err(("luaraft chaos: %s: %s\n"):format(subject.label, tostring(rows)))
    elseif args.json then
      io.out(json.encode { file = subject.label, faults = rows } .. "\n")
    else
      io.out((text_of(subject.label, rows)))
    end
  end
  return code
end

return faults
