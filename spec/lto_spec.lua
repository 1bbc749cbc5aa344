-- SPDX-License-Identifier: MIT
--
-- Link-time optimisation must not change the course of any simulation.

local shell = require "raft.support.shell"
local sim = require "raft.sim"

local RUN = [[
  package.path, package.cpath = "lua/?.lua;lua/?/init.lua;;", %q
  local sim = require "raft.sim"
  local result = sim.run(sim.mix(sim.profiles.everything, { seed = 1 }))
  assert(result.ok and result.trace_hash == %q)]]

local function assert_same_run(modules)
  local own = sim.run(sim.mix(sim.profiles.everything, { seed = 1 }))
  assert(shell.run("lua5.4 -e %s",
    RUN:format(modules .. "/?.so", own.trace_hash)))
end

describe("link-time optimisation #full #once", function()
  it("is used by scripts/build --lto", function()
    assert(shell.run "env -u RAFT_BUILD scripts/build --lto")
    assert(shell.run "grep -q -e -flto build/lto/build.ninja")
    assert_same_run "build/lto/lua-5.4"
  end)

  it("is used by the rock if RAFT_CFLAGS asks for it", function()
    assert(shell.run("mkdir -p build && RAFT_CFLAGS='-O2 -flto -fPIC'"
      .. " scripts/rock 5.4 build/rock-lto > build/rock-lto.log 2>&1"))
    assert(shell.run "grep -q -e '-O2 -flto' build/rock-lto.log")
    assert_same_run "build/rock-lto/tree/lib/lua/5.4"
  end)
end)
