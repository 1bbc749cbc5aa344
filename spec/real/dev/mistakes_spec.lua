-- SPDX-License-Identifier: MIT
--
-- luaraft dev, when files or typed lines are wrong, and when others interfere.

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local command_line = require "spec.support.command_line"
local shell = require "raft.internal.support.shell"

local MACHINE = [[
local Notes = require("raft.service").new(require "part")
function Notes:init(options) self.mark = options and options.mark end
function Notes.command:note(text)
  if self.text then self:refuse("full", "there is a note") end
  print(text)
  self.text = text
end
return Notes
]]

-- This file is a machine too, but not that of the project.
local PART = [[
local Part = require("raft.service").new()
function Part.command:shout() self:refuse("loud", "\27[2J") end
function Part.command:slip() return self.missing.field end
return Part
]]

describe("luaraft dev, after a mistake, #long", function ()
  local dir, notes, dev

  before_each(function ()
    dir = Cluster.folder()
    notes = dir .. "/notes.lua"
    Runner.save(notes, MACHINE)
    Runner.save(dir .. "/part.lua", PART)
  end)

  after_each(function ()
    dev.child:close()
    shell.run("rm -rf -- %s 2> /dev/null", dir)
  end)

  it("keeps a state and its options while the file is broken", function ()
    dev = Runner.start(dir, { "--keep", "data", "--machine-options",
      '{"mark": 7}' })
    dev.child:write "note first\n"
    dev:expect "print: first"
    assert.matches("attempt to index", dev:type "slip")
    dev.child:write "quit\n"
    dev:wait()
    Runner.edit(notes, "return Notes", "return return")
    dev = Runner.start(dir, { "notes.lua", "--keep", "data" })
    dev:expect "error: notes.lua:8:[^\n]*\nversion 1 goes on"
    dev:type ":reset"
    assert.equal('"first"', dev:type "state text")
    assert.equal(1, dev:count "the state stays")
    Runner.save(notes, MACHINE)
    dev:expect "the same as version 1 again"
    dev:type ":reset"
    assert.equal("7", dev:type "state mark")
    assert.equal(0, dev:count "print: first" + dev:count "attempt to index")
  end)

  it("explains itself, and follows an upgrade from outside", function ()
    dev = Runner.start(dir, { "--keep", "data" })
    local page = dev:expect "live page: http://(%S+)/\n"
    assert.equal("refused (loud): \\x1B[2J", dev:type "shout")
    assert.matches("expected the member 1, 2 or 3", dev:type "kill 4")
    dev:type "note first"
    Runner.edit(notes, "self.text =", "self.txet.x =")
    dev:expect 'warning: %["note","first"%] [^\n]*would fail: [^\n]*txet'

    Runner.save(dir .. "/other.lua", MACHINE)
    local code, _, err = command_line.run { "upgrade", dir .. "/other.lua",
      "--dir", dir .. "/data/1" }
    assert.equal(0, code, err)
    Runner.edit(notes, "return Notes", "return return")
    assert.equal("3", dev:expect "version (%d) goes on")

    dev.child:write "status\n"
    local server = dev:expect("member (%d) at " .. page .. ":")
    dev:type("kill " .. server)
    assert.not_equal(page, dev:expect "live page: http://(%S+)/\n")
  end)

  it("ends when nobody reads its output", function ()
    dev = Runner.start(dir, {}, 'yes help | "$@" | head -n 1')
    assert.equal(0, (dev:wait()))
  end)
end)
