-- SPDX-License-Identifier: MIT
--
-- spec.lua - writes failing steps as a busted spec, and runs it. The spec uses
-- raft.unit, or lint's option 'steps' if only the runner sees the failure.

local references = require "raft.testing.references"
local quantity = require "raft.support.quantity"
local source = require "raft.schedule.source"
local unit = require "raft.unit"
local warnings = require "raft.testing.warnings"

local spec = {}

local FRAME = [[
-- Found by luaraft lint. The last call raises an error until this is fixed:
-- %s
local raft = require "raft"

describe(%s, function()
  it(%s, function()
    %s
  end)
end)
]]
local REPLAY = [[
local options = %s
    options.steps = {
      %s
    }
    local report = assert(require(%q).run(options))
    assert(report.ok, report.finding and report.finding.text)]]
local TITLES = { invariant = "keeps its invariants", halts = "does not halt",
  error = "raises no Lua error", runaway = "ends each call" }

-- Returns the calls as Lua. It goes backwards, to name only the used answers.
local function body_of(steps, handlers, has_seeds)
  local value_of = references.of(steps, handlers)
  local lines, names, uses = {}, {}, {}
  local function follow(from, field)
    names[from] = "answer" .. from
    uses[#uses + 1] = names[from]
    if field then
      local key = source.value { [field] = 0 }:match "^{ ([%w_]+) = "
      uses[#uses] = names[from]
        .. (key and "." .. key or "[" .. source.value(field) .. "]")
    end
    return "\0use " .. #uses
  end
  for at = #steps, 1, -1 do
    local step, value = steps[at], value_of(at, follow)
    if step.verb == "advance" then
      value = quantity.duration_text(value)
    end
    local text = source.value(value):gsub('"\\000use (%d+)"', function(number)
      return uses[tonumber(number)]
    end)
    if step.caller then
      text = text .. ", " .. source.value { caller = step.caller }
    end
    text = ("unit:%s(%s)"):format(step.verb, text)
    if names[at] then
      text = ("local _, %s = %s"):format(names[at], text)
    end
    table.insert(lines, 1, text)
    if has_seeds then
      table.insert(lines, 1, ("unit:seed(%d)"):format(step.seed))
    end
  end
  return table.concat(lines, "\n    ")
end

-- Other warnings would fail the spec early, and still after the mend.
local function options_of(runner)
  local given, seen = runner.options, { error = runner.stops_at_errors }
  local options = { machine_options = given.machine_options }
  if not given.sandbox then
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
    run(require "raft", unit.open(runner.path, options))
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
  return ("local unit = raft.unit(%s)\n    %s"):format(opening, body)
end

local function replay(runner, steps)
  local given, lines = runner.options, {}
  for at, step in ipairs(steps) do
    lines[at] = source.value { verb = step.verb, value = step.value,
      caller = step.caller, seed = step.seed,
      from_entry = step.from_entry } .. ","
  end
  return REPLAY:format(source.value { machine = given.machine,
    machine_options = given.machine_options, sandbox = given.sandbox,
    seed = given.seed, allow_errors = not runner.stops_at_errors or nil },
    table.concat(lines, "\n      "), "raft.lint")
end

--- Returns the text of a spec with the steps that the runner has just played.
---@param runner raft.testing.Runner
---@param steps raft.testing.Played[]
---@param handlers raft.lint.Handlers
---@param failure raft.testing.Failure
---@return string text
function spec.of(runner, steps, handlers, failure)
  local test = replay(runner, steps)
  -- Only the failure of a comparison has an index.
  if runner.failure and TITLES[failure.kind] and not failure.index then
    for _, has_seeds in ipairs { false, true } do
      local body = body_of(steps, handlers, has_seeds)
      if fails(runner, body) then
        test = unit_test(runner, body)
        break
      end
    end
  end
  return FRAME:format(failure.text:gsub("%c", " "),
    source.value(runner.options.machine),
    source.value(TITLES[failure.kind] or "passes the checks of lint"), test)
end

return spec
