-- SPDX-License-Identifier: MIT
--
-- The rewritten service library that a build stores.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local modules = require "spec.support.modules"
local rewrite = require "raft.machine.atomic.rewrite"
local shell = require "raft.internal.support.shell"
local workshop = require "spec.support.workshop"
local NEWEST = require("raft.machine.semantics").LIBRARY_REWRITTEN_AS

local STOCK = "lua/raft/machine/atomic/stock.lua"
local SOURCE = input.read "lua/raft/service/room.lua"
local LUA = rawget(_G, "jit") and "luajit" or arg[-1]
local OTHER_REWRITER = [[package.loaded["raft.machine.atomic.rewrite"] =
  { source = string.upper }]]

describe("a stored text of the library #slow", function()
  local dir, file, whole
  local path, version, jit = package.path, _VERSION, rawget(_G, "jit")

  local function is_used(source, semantics)
    source, semantics = source or SOURCE, semantics or NEWEST
    local real, is_stored = rewrite.source, true
    rewrite.source = function(...)
      is_stored = false
      return real(...)
    end
    local text = dofile(STOCK).source(source, semantics, dir .. "/raft/core.so",
      core.machine_hash)
    rewrite.source = real
    assert.equal(real(source, semantics), text)
    return is_stored
  end

  local function file_of(source, semantics)
    return ("%s/raft/rewritten/%s-%d.txt"):format(dir,
      core.machine_hash(source), semantics)
  end

  lazy_setup(function()
    dir = os.tmpname()
    assert(shell.run("rm %s && mkdir -p %s/raft && cp %s %s/raft &&"
      .. " LUA_INIT=%s scripts/lib/stock %s %s", dir, dir, modules.core(), dir,
      OTHER_REWRITER, LUA, dir))
    file = file_of(SOURCE, NEWEST)
    whole = assert(input.read(file))
  end)

  after_each(function()
    package.path, _G._VERSION, _G.jit = path, version, jit
    workshop.write(whole, file)
  end)

  lazy_teardown(function() shell.run("rm -r %s", dir) end)

  it("exists for all semantics that a first start tries", function()
    for semantics = 5, NEWEST do
      assert.is_true(is_used(SOURCE, semantics))
    end
  end)

  it("serves only its source, semantics and Lua", function()
    assert.is_true(is_used())
    local other = SOURCE:gsub("MIT", "TIM")
    workshop.write(whole, file_of(other, NEWEST))
    assert.is_false(is_used(other))
    workshop.write(whole, file_of(SOURCE, NEWEST + 1))
    assert.is_false(is_used(SOURCE, NEWEST + 1))
    _G._VERSION, _G.jit = "Lua 6.0", nil
    assert.is_false(is_used())
    _G._VERSION, _G.jit = version, { version = "LuaJIT 3" }
    assert.is_false(is_used())
  end)

  it("is ignored after a change of any part of the rewriter", function()
    package.path = dir .. "/?.lua;" .. path
    for _, part in ipairs { "machine/atomic/rewrite", "machine/semantics",
      "machine/syntax/expressions", "machine/tokens",
      "internal/support/list" } do
      local name = "/raft/" .. part .. ".lua"
      assert(shell.run("install -D %s %s", "lua" .. name, dir .. name))
      assert.is_true(is_used())
      workshop.write(input.read(dir .. name) .. " ", dir .. name)
      assert.is_false(is_used())
      os.remove(dir .. name)
    end
  end)

  it("is ignored if it is damaged or missing", function()
    for _, text in ipairs { "", whole:sub(1, 17), whole:sub(1, -2),
      ("\0"):rep(#whole), whole:gsub("refuse", "refusf"),
      (whole:gsub(" raft.machine.tokens", "")) } do
      workshop.write(text, file)
      assert.is_false(is_used())
    end
    os.remove(file)
    assert.is_false(is_used())
  end)

  it("is not needed by a build that cannot run its Lua", function()
    assert(shell.run("scripts/lib/stock false %s/cross > /dev/null", dir))
  end)

  it("is what a machine loads, and changes no run", function()
    workshop.write([[require "raft.atomic"
      local S = require("raft.service").new()
      function S.command:steps()
        self:after("1s", "ring")
        return raft.atomic.steps()
      end
      function S.timer:ring() end
      return S]], dir .. "/m.lua")
    local function run()
      local _, out = shell.finish("%s -e %s", LUA, ([[
        package.path, package.cpath = %q, %q
        local result = require("raft.drive").scenario { machine = %q,
          steps = { { "call", 1 }, { "sleep", "2s" } } }:run()
        print(result.driven.texts[1], result.trace_hash,
          result.violation and result.violation.text) ]]):format(path,
        dir .. "/?.so", dir .. "/m.lua"))
      return out
    end
    local hit, real = run(), rewrite.source
    assert.matches("%-%-> %d+\t%x+", hit)
    assert(shell.run("rm %s/raft/rewritten/*", dir))
    assert.equal(hit, run())
    finally(function() rewrite.source = real end)
    rewrite.source = function() return "error 'it is stored'" end
    workshop.write(select(2, dofile(STOCK).file(SOURCE, NEWEST, "",
      core.machine_hash)), file)
    assert.matches("it is stored", run())
  end)
end)
