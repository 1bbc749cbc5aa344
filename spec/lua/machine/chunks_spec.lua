-- SPDX-License-Identifier: MIT
--
-- Tests that machines share the compiled files of luaraft, and nothing else.

local core = require "raft.core"
local version = require "raft.upgrade.version"

local MAIN = [[local part = require "raft.service.part"
  return { new = function() return { apply = part, query = part } end }]]

local function open(part)
  return core.machine_open({ unversioned = true }, version.encode {
    name = "main.lua", sandbox = true, semantics = 4,
    sources = { [""] = MAIN, ["raft.service.part"] = part } }, 1)
end

local function answer(part)
  return (select(2, assert(open(part)):query(0)))
end

describe("a compiled file of the library", function()
  it("does not stand in for another text of its name and size", function()
    for _, n in ipairs { 1, 2, 1 } do
      assert.equal(n, answer("return function() return " .. n .. " end"))
    end
  end)

  it("runs in the sandbox, and has its lines", function()
    assert.matches("^raft/service/part.lua:2: os.time is not in the sandbox",
      answer "return function()\nos.time() end")
  end)

  it("is refused if the log has it as bytecode", function()
    assert.matches("got bytecode",
      (select(2, open(string.dump(function() return type end)))))
  end)
end)
