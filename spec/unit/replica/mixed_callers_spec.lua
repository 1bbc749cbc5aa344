-- SPDX-License-Identifier: MIT
--
-- Tests patient, impatient and departing callers at one overloaded member. Its
-- machine serves 100 calls a second.

local Callers = require "spec.support.callers"
local harness = require "spec.support.harness"
local helper = require "spec.support.helper"
local random = require "raft.internal.support.random"

-- Adds a device that sends its readings 1, 2, 3, ..., one after the other.
local function add_device(callers, kind, device)
  local number = #callers.groups + 1
  device.kind, device.workers, device.sent, device.applied = kind, 1, 0, {}
  device.answered = {}
  function device.params()
    device.sent = device.sent + 1
    -- Commands of different sizes have shares of their own.
    local padding = (" "):rep(device.sent % 3 == 0 and 100 or 0)
    return { ("%d=%d%s"):format(number, device.sent, padding) }
  end
  function device.on_answer()
    table.insert(device.answered, device.sent)
  end
  callers:add(device)
end

local function add_devices(callers, seed)
  local rng, shared = random.new(seed), callers:connect()
  for i = 1, 150 do
    local patience = 0.4 + rng:number(30) / 100
    if i % 25 == 0 then
      add_device(callers, "patient", { patience = 10,
        client = i % 50 == 0 and shared or nil })
    elseif rng:number(2) == 1 then
      add_device(callers, "impatient", { patience = patience,
        client = rng:number(8) == 1 and shared or nil })
    else
      add_device(callers, "departing", { patience = patience,
        leave = rng:number(2) == 1 and "hang_up" or "end_of_file" })
    end
    callers:run(0.01)
  end
end

-- Lets the machine catch up, and lists the applied readings of each device.
local function drain(callers)
  callers.made:hold_machine(callers.busy, false)
  callers.made:run(1e6)
  for _, command in ipairs(harness.applied(callers.made, callers.busy)) do
    local number, reading = command:match "(%d+)=(%d+)"
    table.insert(callers.groups[tonumber(number)].applied, tonumber(reading))
  end
end

-- Returns a set of harms, such as "patient dropped".
local function judge(devices)
  local harms = {}
  for _, device in ipairs(devices) do
    local is_applied = {}
    for i, reading in ipairs(device.applied) do
      assert(not is_applied[reading], "applied twice")
      is_applied[reading] = true
      if i > 1 and reading < device.applied[i - 1] then
        harms[device.kind .. " overwritten"] = true
      end
    end
    for _, reading in ipairs(device.answered) do
      assert(is_applied[reading], "answered, but not applied")
    end
    if #device.applied < device.sent then
      harms[device.kind .. " dropped"] = true
    end
  end
  return harms
end

local HARMS = {
  keep = { ["impatient dropped"] = true },
  drop = { ["impatient dropped"] = true, ["departing dropped"] = true },
}

local function play(callers, rule, seed)
  local good = 0
  add_devices(callers, seed)
  callers:run(12)
  for _, device in ipairs(callers.groups) do
    good = good + device.good
    if device.kind == "patient" then
      assert.equal(0, device.lost)
    end
  end
  drain(callers)
  assert.same(HARMS[rule], judge(callers.groups))
  assert(rule == "keep" or good > 900, good)
end

for _, rule in ipairs { "drop", "keep" } do
  describe("replica: mixed callers with abandoned = " .. rule, function ()
    it("suffer only what that rule says", function ()
      for seed in helper.seeds(helper.full and 5 or 1) do
        play(Callers.new(1, rule), rule, seed)
      end
    end)

    it("suffer the same through a follower #all", function ()
      for seed in helper.seeds(helper.full and 5 or 1) do
        play(Callers.through_follower(rule), rule, seed)
      end
    end)
  end)
end
