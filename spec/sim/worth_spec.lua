-- SPDX-License-Identifier: MIT
--
-- What luaraft test says that the pass of a machine is worth.

local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local sim_command = require "spec.support.sim_command"
local worth = require "raft.internal.cli.test.runner.worth"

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
  local function case(successes, files)
    local machine = { own_invariants = 1, command = {} }
    for at, name in ipairs(ordered.keys(successes)) do
      machine.command[at] = { name = name }
    end
    return worth.case({ coverage = { lines = 9, ran = 8, files = files or {} },
      driven = { is_guessed = false, handlers = { a = 4 } },
      search = { calls = 70, handlers = successes } }, machine)
  end

  local function test(text)
    local command = sim_command.open()
    finally(function() command:close() end)
    command:write("seats.lua", text)
    local code, out, err = command:shell(command:words() .. " test --json")
    assert.equal(0, code, err)
    local found
    for _, one in ipairs(select(2, json.decode(out)).cases) do
      found = found or one.worth
    end
    return found, err
  end

  it("is one line if nothing was left out", function()
    local found = case { a = 6 }
    assert.same({ "70 calls; 1 invariant; 8 of 9 lines ran", "" },
      { found.text, found.advice })
  end)

  it("names some of the commands that hardly succeeded", function()
    assert.equal("few successes: a 9, b 0, c 1 and 1 more; cover that in a"
      .. " spec", case { a = 5, b = 0, c = 1, d = 2 }.advice)
  end)

  it("names the first lines that never ran", function()
    assert.matches("lines ran; never: a.lua:2, a.lua:4%-6, b.lua:1 and 1 more$",
      case({ a = 6 }, { { path = "a.lua", missed = { { 2, 2 }, { 4, 6 } } },
        { path = "b.lua", missed = { { 1, 1 }, { 3, 3 } } } }).text)
  end)

  it("says what the count of lines does not show", function()
    local found = worth.case({ search = { calls = 1, handlers = {} },
      coverage = { lines = 8, ran = 8, partial = 1, unmeasured = { "a.lua:3" },
        files = {} } }, { own_invariants = 1, command = {} })
    assert.matches("8 of 8 lines ran, 1 with an unmeasured branch; not"
      .. " measured, because of unknown syntax: a.lua:3$", found.text)
  end)

  it("counts nothing of a built-in part #once #all", function()
    local found = test([[
local S = require("raft.service").new((require "raft.services.lock"))
local args = require "raft.arguments"
args.command(S, "book", { name = args.enum { "ann", "bob" } })
function S.command:book(name) self.owner = name end
return S]])
    assert.same({ invariants = 0, guessed = false, rare_commands = {},
      missed_refusals = {} }, found)
  end)

  it("is in the text and the JSON of luaraft test #once #all", function()
    local found, err = test(SEATS)
    assert.matches("\nsearch +passed +seats.lua: %d+ calls; 0 invariants;"
      .. " 8 of 8 lines ran, 2 with an unmeasured branch\n"
      .. "    no invariant of your own .*; the calls were guessed: [^\n]*\n"
      .. "    refusals that the search never got: too_long %(seats.lua:4%);",
      err)
    assert.matches("\npassed after %S+ s; the search was short: [^\n]*\n$", err)
    assert.equal(1, select(2, err:gsub("%-%-time", "")))
    assert.same({ invariants = 0, guessed = true, rare_commands = {},
      missed_refusals = { { code = "too_long", file = "seats.lua", line = 4 } },
    }, found)
  end)
end)
