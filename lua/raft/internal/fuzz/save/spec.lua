-- SPDX-License-Identifier: MIT
--
-- spec.lua - writes failing steps as a busted spec.
--
-- A spec with calls of raft.unit is the easiest to read, but raft.unit lacks
-- some of the runner's checks. So those calls are run first, and are used only
-- if they fail too. Otherwise the spec passes the steps to lint's option
-- 'steps'.

local checked = require "raft.internal.fuzz.save.checked"
local quantity = require "raft.internal.support.quantity"
local references = require "raft.internal.fuzz.save.references"
local saved_text = require "raft.internal.fuzz.save.text"
local source = require "raft.internal.harness.schedule.source"
local unit = require "raft.unit"
local warnings = require "raft.internal.member.watcher.warnings"

local spec = {}

local FRAME = [[
-- Found by luaraft lint. The last call raises an error until this is fixed:
-- %s
local raft = require "raft"
local saved = require %q

describe(%s, function()
  it(%s, function()
    %s
  end)
end)
]]
local REPLAY = [[
local options = %s
    options.checks_steps = true
    options.steps = {
      %s
    }
    local report = assert(require(%q).run(options))
    assert(report.ok, report.finding and report.finding.text)]]
local TITLES = { invariant = "keeps its invariants", halts = "does not halt",
  error = "raises no Lua error", runaway = "ends each call" }

-- Returns a reference as an expression, and notes the variable that it uses.
local function expression_of(reference, at, is_used)
  local text = reference.of .. (reference.step and reference.step:match "%d+$"
    or at)
  is_used[text] = true
  for _, key in ipairs(reference) do
    text = text .. ", " .. saved_text.value(key, function(inner)
      return expression_of(inner, at, is_used)
    end)
  end
  if reference.key then
    text = ('require("raft.ordered").keys(unit:need(%s) or {}), %d'):format(
      text, reference.key)
  end
  return ("unit:need(%s)"):format(text)
end

-- Returns the calls as Lua. It goes backwards, to name only the used answers.
local function body_of(steps, has_seeds)
  local lines, is_used = {}, {}
  for at = #steps, 1, -1 do
    local step, value = steps[at], steps[at].value
    if step.verb == "advance" then
      value = quantity.duration_text(value)
    end
    local text = saved_text.value(value, function(reference)
      return expression_of(reference, at, is_used)
    end)
    if step.caller or step.may_fail or step.timers then
      text = text .. ", " .. source.value { caller = step.caller,
        may_fail = step.may_fail, fired = step.timers }
    end
    text = ("unit:%s(%s)"):format(step.verb, text)
    if is_used["answer" .. at] then
      text = ("local _, answer%d = %s"):format(at, text)
    end
    table.insert(lines, 1, saved_text.guess_comment(step.value, "    ") .. text)
    if is_used["state" .. at] then
      table.insert(lines, 1, ("local state%d = unit:state()"):format(at))
    end
    if has_seeds then
      table.insert(lines, 1, ("unit:seed(%d)"):format(step.seed))
    end
  end
  return table.concat(lines, "\n    ")
end

-- Other warnings would fail the spec early, and still after the fix.
local function options_of(runner)
  local run_options, seen = runner.options,
    { error = runner.mode.stops_at_errors }
  local options = { machine_options = run_options.machine_options }
  if not run_options.sandbox then
    options.sandbox = false
  end
  for _, warning in ipairs(warnings.of(runner.handle:notes())) do
    if not seen[warning.kind] then
      options.allow, seen[warning.kind] = options.allow or {}, true
      table.insert(options.allow, warning.kind)
    end
  end
  return options
end

local function fails(runner, body)
  local options = options_of(runner)
  options.quiet = true
  local run = (rawget(_G, "loadstring") or load)("local raft, unit = ...; "
    .. body)
  if not run then
    return false -- it has more local variables than Lua allows
  end
  local ok, message = pcall(function()
    run(require "raft", checked.wrap(unit.open(runner.path, options)))
  end)
  local failure = runner.failure
  -- The line at which a limit is reached may differ.
  return not ok and (failure.key == failure.kind
    or tostring(message):find(failure.text, 1, true) ~= nil)
end

local function unit_test(runner, body)
  local opening = source.value(runner.options.machine)
  local options = options_of(runner)
  if next(options) then
    opening = opening .. ", " .. source.value(options)
  end
  return ("local unit = saved.unit(raft.unit(%s))\n    %s\n    unit:finish()")
    :format(opening, body)
end

local function replay(runner, steps)
  local options, lines = runner.options, {}
  for at, step in ipairs(steps) do
    lines[at] = saved_text.guess_comment(step.value, "      ")
      .. saved_text.value { verb = step.verb, value = step.value,
        caller = step.caller, seed = step.seed, name = step.name,
        may_fail = step.may_fail, from_entry = step.from_entry,
        fired = step.timers } .. ","
  end
  return REPLAY:format(source.value { machine = options.machine,
    machine_options = options.machine_options, sandbox = options.sandbox,
    allow_errors = not runner.mode.stops_at_errors or nil,
    seed = options.seed }, table.concat(lines, "\n      "), "raft.lint")
end

--- Returns the text of a spec with the steps that the runner has just played.
---@param runner raft.fuzz.Runner
---@param steps raft.fuzz.Played[]
---@param handlers raft.fuzz.Handlers
---@param failure raft.fuzz.Failure
---@return string text
function spec.of(runner, steps, handlers, failure)
  steps = saved_text.prepare(references.link(steps, handlers), handlers)
  local test = replay(runner, steps)
  -- Only the failure of a comparison has an index.
  if runner.failure and TITLES[failure.kind] and not failure.index then
    for _, has_seeds in ipairs { false, true } do
      local body = body_of(steps, has_seeds)
      if fails(runner, body) then
        test = unit_test(runner, body)
        break
      end
    end
  end
  return FRAME:format(failure.text:gsub("%c", " "), "raft.saved",
    source.value(runner.options.machine),
    source.value(TITLES[failure.kind] or "passes the checks of lint"), test)
end

return spec
