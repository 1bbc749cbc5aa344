-- SPDX-License-Identifier: MIT
--
-- A command or a timer that is cut off at any step leaves the state as it was.
-- Afterwards it does the same as in a machine without raft.atomic.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local helper = require "spec.support.helper"
local stories = require "spec.services.atomic.stories"

local OPTIONS = { swept = 2, keep = { events = 2 }, claim = "1h" }
local FIRST_STEPS, LATER_STRIDE = 2000, 37
local NAMES = require("raft.ordered").keys(stories)

local function open(name)
  return Rig.of(assert(core.machine_open { options = OPTIONS,
    machine = "spec/fixture/atomic/" .. name .. ".lua" }))
end

-- The errors of failed timers are made equal.
local function state_of(rig)
  local state = assert(rig.machine:view "state")
  if state:find("more than", 1, true) then
    return (state:gsub("\217.more than %d+ steps.-%?", "\163end"))
  end
  return state
end

local function check_state(expected, rig, steps)
  local found = state_of(rig)
  if found ~= expected then
    error(("after %s steps: %s"):format(steps,
      tostring(core.machine_difference(expected, found))), 2)
  end
end

local function pull(machine)
  local pieces = {}
  repeat
    local piece, progress = assert(machine:pull())
    if piece ~= "" then
      pieces[#pieces + 1] = piece
    end
  until piece == "" and (progress or "end") == "end"
  return pieces
end

local function snapshot_of(machine)
  assert(machine:snapshot())
  return pull(machine)
end

-- Lets an entry fail. Returns whether that was before its last step.
local function cut(rig, entry, steps)
  entry.index, entry.time = rig.index + 1, rig.time
  local result = assert(rig.machine:apply { { command = { "cut", steps } },
    entry, { command = { "cut" } } })[2]
  assert(result.value == "end" or result.value:find "^more than", result.value)
  return result.value ~= "end"
end

-- Calls fn() while a snapshot is being written, if 'how' asks for that.
local function maybe_in_snapshot(rig, how, fn)
  if how.forks == nil then
    return fn()
  end
  local expected = table.concat(snapshot_of(rig.machine))
  local _, is_forked = assert(rig.machine:snapshot(how.forks))
  assert.equal(how.forks, is_forked or false)
  fn()
  assert.is_true(expected == table.concat(pull(rig.machine)))
end

local function each_step(how, visit)
  local steps = 1
  while visit(steps) do
    steps = steps + (steps < FIRST_STEPS and how.stride or LATER_STRIDE)
  end
  assert.is_true(steps > 8) -- the handler has written something
end

local function cut_command(rig, how, command)
  local before = state_of(rig)
  maybe_in_snapshot(rig, how, function()
    each_step(how, function(steps)
      local is_cut = cut(rig, { command = command }, steps)
      check_state(before, rig, steps)
      return is_cut
    end)
  end)
end

-- The timer is kept as failed, just as if its handler had not begun.
local function cut_timer(rig, how, us)
  local pieces = snapshot_of(rig.machine)
  cut(rig, { elapsed = us }, 1)
  assert.equal(1, #rig:ask("timers.failed").timers)
  local untouched = state_of(rig)
  each_step({ stride = how.timer_stride }, function(steps)
    local is_cut
    assert(rig.machine:restore(pieces))
    maybe_in_snapshot(rig, how, function()
      is_cut = cut(rig, { elapsed = us }, steps)
    end)
    check_state(untouched, rig, steps)
    return is_cut
  end)
  assert(rig.machine:restore(pieces))
end

-- Returns the handlers that the story has not used.
local function play(story, how)
  local rig, plain, t = open "cut", open "exchange", {}
  local function apply(entry)
    local answer, problem = rig:apply(entry)
    assert.is_nil(problem)
    assert.same((plain:apply(entry)), answer)
    check_state(state_of(plain), rig, "all")
    return answer
  end
  function t.given(...)
    return apply { command = { ... } }
  end
  function t.try(...)
    cut_command(rig, how, { ... })
    return t.given(...)
  end
  function t.refused(code, ...)
    cut_command(rig, how, { ... })
    assert.same({ nil, code }, { rig:run(...) })
    plain.index = rig.index
    check_state(state_of(plain), rig, "all")
  end
  function t.fire(seconds)
    if seconds > 0 then
      apply { elapsed = 0 } -- starts the new timers
    end
    local us = math.floor(seconds * 1e6)
    rig.time, plain.time = rig.time + us, rig.time + us
    cut_timer(rig, how, us)
    apply { elapsed = us }
  end
  story(t)
  local unused = rig:ask "unused"
  rig.machine:close()
  plain.machine:close()
  return unused
end

-- scripts/test --full leaves no step out. Only there do other Luas run #long.
local function stride(usual)
  return _VERSION == "Lua 5.4" and helper.stride(usual) or 1
end

describe("a handler that is cut off changes nothing #slow", function()
  for _, name in ipairs(NAMES) do
    it("in the " .. name .. " #long", function()
      play(stories[name], { stride = stride(5), timer_stride = stride(23) })
    end)

    for _, forks in ipairs { false, true } do
      it(("in the %s, during a %s snapshot"):format(name,
        forks and "forked" or "copied"), function()
        play(stories[name], { forks = forks, stride = helper.stride(61),
          timer_stride = helper.stride(251) })
      end)
    end
  end

  it("and the stories leave no handler out #once", function()
    local missed = {}
    for _, name in ipairs(NAMES) do
      for _, handler in ipairs(play(stories[name],
        { stride = 1e6, timer_stride = 1e6 })) do
        missed[handler] = (missed[handler] or 0) + 1
        assert.is_true(missed[handler] < #NAMES, handler)
      end
    end
    assert.equal(#NAMES - 1, missed.permit)
  end)
end)
