-- SPDX-License-Identifier: MIT
--
-- What luaraft test says that the pass of a machine is worth.

local json = require "raft.support.json"
local sim_command = require "spec.support.sim_command"
local worth = require "raft.cli.test.test.worth"

local SEATS = [[
local S = require("raft.service").new()
function S.command:book(name)
  if type(name) ~= "string" then self:refuse "invalid" end
  if #name > 1e6 then self:refuse "too_long" end
  if self.owner == name then
    self:refuse "yours"
  end
  self.owner = name
end
return S]]

describe("the worth of a pass", function()
  local function case(successes)
    return worth.case { coverage = { lines = 9, ran = 8, files = {} },
      driven = { is_guessed = false, handlers = { a = 4 } },
      search = { calls = 70, invariants = 1, handlers = successes } }
  end

  it("is one line if nothing was left out", function()
    local found = case { a = 6 }
    assert.same({ "70 calls; 1 invariant; 8 of 9 lines ran", "" },
      { found.text, found.advice })
  end)

  it("names some of the commands that hardly succeeded", function()
    assert.equal("few successes: a 9, b 0, c 1 and 1 more; cover that in a"
      .. " spec, or try --time 1min",
      case { a = 5, b = 0, c = 1, d = 2 }.advice)
  end)

  it("is in the text and the JSON of luaraft test #once #all", function()
    local command = sim_command.open()
    finally(function() command:close() end)
    command:write("seats.lua", SEATS)
    local code, out, err = command:shell(command:words() .. " test --json")
    assert.equal(0, code, err)
    assert.matches("\nsearch +passed +seats.lua: %d+ calls; 0 invariants;"
      .. " 8 of 8 lines ran, 2 with an unmeasured branch\n"
      .. "    no invariant was checked: .*; the calls were guessed: [^\n]*\n"
      .. "    refusals that the search never got: too_long %(seats.lua:4%);",
      err)
    local found
    for _, one in ipairs(select(2, json.decode(out)).cases) do
      found = found or one.worth
    end
    assert.same({ invariants = 0, guessed = true, rare_commands = {},
      missed_refusals = { { code = "too_long", file = "seats.lua", line = 4 } },
    }, found)
  end)
end)
