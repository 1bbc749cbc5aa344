-- SPDX-License-Identifier: MIT
--
-- remarks.lua - collects remarks, which do not fail the lint.
--
-- A remark says either that something was not tested, for example because most
-- commands were refused, or that the machine has a likely mistake, such as a
-- call of os.time without a sandbox, or built-in handlers that anyone may call.

local lint_source = require "raft.internal.fuzz.static.source"
local printable = require "raft.internal.support.printable"
local schedules = require "raft.internal.fuzz.lint.schedules"

local remarks = {}

local REFUSED_MIN = 50 -- commands in a row

---@param path string of the machine's file
---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@param seen table from tests.run
---@return { place: string, text: string }[]
function remarks.of(path, runner, commands, seen)
  local handlers, even, timed = commands.handlers, seen.even, seen.timed
  local function remark(text, line)
    table.insert(seen.remarks, { text = printable.line(text),
      place = line and ("%s:%d"):format(path, line) or path })
  end
  if not runner.options.sandbox then
    for _, use in ipairs(lint_source.unsteady(commands.text)) do
      remark(use.name .. ": " .. use.why, use.line)
    end
    remark("without the sandbox, the source is not checked for undeclared"
      .. " names and similar slips")
  end
  local line = lint_source.second_result(commands.text or "")
  if line or seen.has_second_result then
    remark("a second result is dropped: the client gets only the first; return"
      .. " a table, or refuse with error(message, 0)", line)
  end
  for _, text in ipairs(handlers:misordered()) do
    remark(text)
  end
  schedules.remark_on_units(commands.unitless or {}, remark)
  if seen.is_complete then
    schedules.remark_on_awaited(runner.notes, remark)
  end
  if commands.has_checks and commands.open and commands.open[1] then
    remark("no rule says who may call these built-in handlers: "
      .. table.concat(commands.open, ", ") .. "; close them with callers.allow")
  end
  for _, name in ipairs(commands.closed_mirrors or {}) do
    remark(("with TLS, no client may have the mirror %s: add callers.allow(S,"
      .. ' { ["%s"] = "NAME" }), with rows for all other calls too')
      :format(name, name))
  end
  if runner.is_stateless then
    remark "neither digest() nor snapshot(): states were not compared"
  elseif runner.has_snapshots == false then
    remark "no snapshot() with restore(): restoring was not tried"
  end
  if even.first_error then
    remark(("%d of %d commands fail; the first at entry %d: %s"):format(
      even.errors, #even.commands, even.first_error.index,
      even.first_error.text))
  end
  if timed and timed.succeeded > 0 and #timed.commands - timed.succeeded
     >= math.max(REFUSED_MIN, timed.succeeded) then
    remark(("no command has succeeded since command %d of %d; the next: %s")
      :format(timed.succeeded, #timed.commands, tostring(timed.refusal)))
  end
  if runner.was_busy and not seen.search then
    remark("the machine asks for many ticks in a row; --search tests whether"
      .. " they end")
  end
  if seen.is_late then
    remark("the time ran out, so some calls were not tried; raise"
      .. " --limit-time, or lower --commands")
  end
  if even.first_answer and not even.is_answered -- a service may have no queries
     and (handlers.query[1] or not handlers.command[1]) then
    remark("no query was answered; the first: "
      .. tostring(even.first_answer))
  end
  return seen.remarks
end

return remarks
