-- SPDX-License-Identifier: MIT
--
-- luaraft dev with declared arguments, on the example of docs/arguments.md.

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local command_line = require "spec.support.command_line"
local input = require "raft.support.input"
local line = require "raft.cli.begin.dev.line"
local null = require("raft").null
local shell = require "raft.support.shell"

describe("luaraft dev with declared arguments", function()
  it("reads each word as its type", function()
    local text = { kind = "text" }
    local _, call = line.parse("x 007 1e3 null null 007 1 2", { text, text,
      text, { kind = "text", is_optional = true }, { kind = "whole" },
      { kind = "choice", choices = { "1" } } })
    assert.same({ "x", "007", "1e3", "null", null, 7, "1", 2 }, call)
  end)

  it("answers as the manual shows, and follows upgrades #long", function()
    local page, dir = assert(input.read "docs/arguments.md"), Cluster.folder()
    local source = page:match "```lua\n(.-)```"
    Runner.save(dir .. "/cafe.lua", source)
    local dev = Runner.start(dir, { "--keep", "data" })
    finally(function()
      dev.child:close()
      shell.run("rm -rf -- %s 2> /dev/null", dir)
    end)
    for typed, shown in page:gmatch "\n> ([^\n]*)\n([^\n]*)" do
      assert.equal(shown, dev:type(typed))
    end
    dev:type "help"
    dev:expect "items%[%].cups: a whole number from 1 to 9; default: 1"

    local order = 'order 7 [{"drink": "tea"}]'
    Runner.edit(dir .. "/cafe.lua", "args.string", "args.integer")
    dev:expect "version 2 runs"
    assert.equal("2", dev:type(order))
    shell.run("mkdir %s", dir .. "/first")
    Runner.save(dir .. "/first/cafe.lua", source)
    local code, _, err = command_line.run { "upgrade", dir .. "/first/cafe.lua",
      "--dir", dir .. "/data/1" }
    assert.equal(0, code, err)
    assert.matches("3$", dev:type(order))
  end)
end)
