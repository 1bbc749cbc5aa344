-- SPDX-License-Identifier: MIT
--
-- luaraft dev with declared arguments.

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local command_line = require "spec.support.command_line"
local line = require "raft.machine.line"
local null = require("raft").null
local shell = require "raft.internal.support.shell"

local CAFE = [[
require "raft.atomic"
local args = require "raft.arguments"
local Cafe = require("raft.service").new()

local ITEM = args.object {
  drink = args.enum { "tea", "coffee" },
  cups = args.optional(args.integer { min = 1, max = 9 }, 1),
}

function Cafe:init() self.orders, self.last = {}, 0 end

args.command(Cafe, "order", { room = args.string { max = 8 } },
  { items = args.list(ITEM, { min = 1 }) })
function Cafe.command:order(room, items)
  self.last = self.last + 1
  self.orders[self.last] = { room = room, items = items }
  return self.last
end

args.command(Cafe, "serve", { id = args.integer { from = "order" } })
function Cafe.command:serve(id)
  local order = self.orders[id] or self:refuse("no_order")
  self.orders[id] = nil
  return order
end

return Cafe
]]

-- What is typed, and what is shown.
local SESSION = {
  { 'order 101 [{"drink": "tea", "cups": null}]',
    "1" },
  { "serve 1",
    '{"items":[{"cups":1,"drink":"tea"}],"room":"101"}' },
  { 'order 101 [{"drink": "tea", "cups": 12}]',
    "refused (invalid): "
      .. "items[1].cups: expected an integer from 1 to 9, got 12" },
  { 'order 101 [{"drink": "tea", "sugar": true}]',
    "refused (invalid): "
      .. "items[1].sugar: expected one of the fields cups, drink" },
  { "order 101",
    "refused (invalid): "
      .. "items: expected a list of 1 to 1000 items, got nothing" },
}

describe("luaraft dev with declared arguments", function()
  it("reads each word as its type", function()
    local text = { kind = "text" }
    local _, call = line.parse("x 007 1e3 null null 007 1 2", { text, text,
      text, { kind = "text", is_optional = true }, { kind = "whole" },
      { kind = "choice", choices = { "1" } } })
    assert.same({ "x", "007", "1e3", "null", null, 7, "1", 2 }, call)
  end)

  it("refuses 1.10 only where no type says what it is", function()
    local typed = "x 1.10 1.10"
    assert.equal("x", line.name(typed))
    assert.same({ true, { "x", "1.10", 1.1 } },
      { line.parse(typed, { { kind = "text" }, { kind = "number" } }) })
    assert.same({ nil, '1.10 is ambiguous: write 1.1 for the number, or "1.10"'
      .. " for the string" }, { line.parse(typed) })
  end)

  it("checks nested arguments, and follows upgrades #long", function()
    local dir = Cluster.folder()
    Runner.save(dir .. "/cafe.lua", CAFE)
    local dev = Runner.start(dir, { "--keep", "data" })
    finally(function()
      dev.child:close()
      shell.run("rm -rf -- %s 2> /dev/null", dir)
    end)
    for _, row in ipairs(SESSION) do
      assert.equal(row[2], dev:type(row[1]))
    end
    dev:type "help"
    dev:expect "items%[%].cups: an integer from 1 to 9; default: 1"

    local order = 'order 7 [{"drink": "tea"}]'
    Runner.edit(dir .. "/cafe.lua", "args.string", "args.integer")
    dev:expect "version 2 runs"
    assert.equal("2", dev:type(order))
    shell.run("mkdir %s", dir .. "/first")
    Runner.save(dir .. "/first/cafe.lua", CAFE)
    local code, _, err = command_line.run { "upgrade", dir .. "/first/cafe.lua",
      "--dir", dir .. "/data/1" }
    assert.equal(0, code, err)
    assert.matches("3$", dev:type(order))
  end)
end)
