-- SPDX-License-Identifier: MIT
local jobs = require "raft.internal.cli.test.sim.jobs"
local shell = require "raft.internal.support.shell"

local function count(program, given, last)
  local before = _G.arg
  rawset(_G, "arg", { [-1] = "lua", [0] = program })
  local result = jobs.count(given, { first = 1, last = last })
  rawset(_G, "arg", before)
  return result
end

describe("the number of processes of luaraft sim #once", function ()
  it("equals the number of cores for many seeds", function ()
    assert.equal(tonumber((select(2, shell.finish "nproc"))),
      count("bin/luaraft", {}, 200))
    assert.equal(1, count("bin/luaraft", {}, 199))
  end)

  it("is that of --jobs, at most one per seed", function ()
    assert.equal(1, count("bin/luaraft", { jobs = 1 }, 200))
    assert.equal(3, count("bin/luaraft", { jobs = 8 }, 3))
  end)

  it("is one in a job, with --time, and in another program", function ()
    assert.equal(1, count("bin/luaraft", { lines = true }, 200))
    assert.equal(1, count("bin/luaraft", { time = 1 }, 200))
    assert.equal(1, count("mine.lua", {}, 200))
  end)
end)
