-- SPDX-License-Identifier: MIT
--
-- Tests that machines share the compiled files of luaraft, and nothing else.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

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

describe("a file of an atomic machine", function()
  -- A stand-in for the rewriter, which adds a byte to a file for each call.
  local COUNTING = [[
    local real = dofile "lua/raft/machine/atomic/rewrite.lua"
    return { source = function(...)
      local file = io.open(%q, "a") file:write "x" file:close()
      return real.source(...)
    end }]]

  it("is rewritten once, until many others displace it #slow", function()
    local calls, path = os.tmpname(), package.path
    local dir = calls .. ".d"
    finally(function()
      package.path = path
      os.execute(("rm -r %s %s"):format(calls, dir))
    end)
    os.execute(("mkdir -p %s/raft/machine/atomic"):format(dir))
    workshop.write(COUNTING:format(calls),
      dir .. "/raft/machine/atomic/rewrite.lua")
    package.path = dir .. "/?.lua;" .. path
    local function rewrites(number)
      local source = workshop.around("return " .. number) .. (" "):rep(900000)
      workshop.write("", calls)
      assert(core.machine_open({ unversioned = true }, version.encode {
        name = "main.lua", sandbox = true, semantics = 5, atomic = 1000,
        sources = { [""] = source } }, 1)):close()
      return #input.read(calls)
    end
    for number = 1, 22 do
      assert.same({ 1, 0 }, { rewrites(number), rewrites(number) })
    end
    assert.same({ 0, 1 }, { rewrites(10), rewrites(1) })
  end)
end)
