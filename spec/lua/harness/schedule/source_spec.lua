-- SPDX-License-Identifier: MIT
--
-- A simulator's schedule can be written as Lua source and loaded again. The
-- commands in the schedule must then still encode to the same bytes.

local core = require "raft.core"
local schedule = require "raft.schedule"

local load_text = rawget(_G, "loadstring") or load

local function reloaded(value)
  local text = schedule.table_text(
    { schedule = { { at = 5, "invoke", 1, "write", value } } }, "")
  local row = assert(load_text(text))().schedule[1]
  assert.equal("5us", row.at)
  return row[4], text
end

describe("a schedule as Lua source", function ()
  for name, command in pairs {
    ["a field named at"] = { at = 5, { at = 0.5 } },
    ["raft.null"] = { core.null, 2, x = core.null },
    ["an empty map"] = { core.map {}, {} },
    ["large integers"] = { 9007199254740993, -9223372036854775807 - 1 },
    ["large keys"] = { [9007199254740991] = 1,
                       [rawget(math, "maxinteger") or 1] = 2 },
    ["floats"] = { 1.0, 0.1, 2 ^ 53, -2 ^ 60, 1e300 },
    ["numbers that are not finite"] = { 1 / 0, -1 / 0, 0 / 0 },
    ["a list with holes"] = { 1, nil, 3, 4 },
    ["binary keys"] = { ["\255\r\n\0"] = 1, ["end"] = false },
  } do
    it("keeps " .. name, function ()
      local again, text = reloaded(command)
      assert.same({ assert(core.encode(command)) }, { core.encode(again) },
        text)
    end)
  end

  -- A command cannot have boolean keys, but a value in a history can.
  it("keeps boolean keys", function ()
    local value = { [true] = 1, [false] = 2, [0] = 3, x = 4 }
    assert.same(value, (reloaded(value)))
  end)
end)
