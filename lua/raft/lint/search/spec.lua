-- SPDX-License-Identifier: MIT
--
-- spec.lua - writes failing steps as a busted spec for raft.unit, and runs it.

local links = require "raft.lint.search.links"
local quantity = require "raft.support.quantity"
local source = require "raft.schedule.source"
local unit = require "raft.unit"
local warnings = require "raft.sim.warnings"

local spec = {}

local FRAME = [[
-- Found by luaraft lint. The last call raises an error until this is mended:
-- %s
local raft = require "raft"

describe(%s, function()
  it(%s, function()
    local unit = raft.unit(%s)
    %s
  end)
end)
]]
local TITLES = { invariant = "keeps its invariants", halts = "does not halt",
  error = "raises no Lua error", runaway = "ends each call" }

-- Returns the calls as Lua. It goes backwards, to name only the used answers.
local function body_of(steps, handlers, has_seeds)
  local value_of, lines, names, uses = links.of(steps, handlers), {}, {}, {}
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
local function options_of(player)
  local given, seen = player.drive.options, { error = true }
  local options = { machine_options = given.machine_options }
  if not given.sandbox then
    options.sandbox = false
  end
  for _, warning in ipairs(warnings.of(player.handle:notes())) do
    if not seen[warning.kind] then
      options.allow, seen[warning.kind] = options.allow or {}, true
      table.insert(options.allow, warning.kind)
    end
  end
  return options
end

local function fails(player, body)
  local options = options_of(player)
  options.quiet = true
  local run = (rawget(_G, "loadstring") or load)("local raft, unit = ...; "
    .. body)
  if not run then
    return false -- it has more local variables than Lua allows
  end
  local ok, message = pcall(function()
    run(require "raft", unit.open(player.drive.path, options))
  end)
  local failure = player.failure
  -- The line at which a limit is reached may differ.
  return not ok and (failure.key == failure.kind
    or tostring(message):find(failure.text, 1, true) ~= nil)
end

--- Returns the text of a spec with the steps that the player has just played.
---@param player raft.search.Player
---@param steps raft.search.Played[]
---@param handlers raft.lint.Handlers
---@param failure raft.search.Failure
---@return string text
---@return boolean is_confirmed the steps have failed in raft.unit too
function spec.of(player, steps, handlers, failure)
  local body, is_confirmed = body_of(steps, handlers, false), false
  if player.failure then
    is_confirmed = fails(player, body)
    if not is_confirmed then
      body = body_of(steps, handlers, true)
      is_confirmed = fails(player, body)
    end
  end
  local name = source.value(player.drive.options.machine)
  local options, opening = options_of(player), name
  if next(options) then
    opening = name .. ", " .. source.value(options)
  end
  return FRAME:format(failure.text:gsub("%c", " "), name,
    source.value(TITLES[failure.kind]), opening, body), is_confirmed or false
end

return spec
