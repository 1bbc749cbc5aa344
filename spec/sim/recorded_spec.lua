-- SPDX-License-Identifier: MIT
--
-- Every Lua version, compiler and sanitizer must reproduce the recorded trace
-- hashes. After an intended change of behaviour, run with RAFT_RECORD=1 to
-- update the fixture.

local profile_names = require "raft.internal.harness.sim.profile_names"
local sim = require("raft.sim")

local FIXTURE = "spec/fixture/trace_hashes.lua"

local function record(hashes)
  local file = assert(io.open(FIXTURE))
  local head = file:read("*a"):match("^(.-\nreturn {\n)")
  file:close()
  file = assert(io.open(FIXTURE, "w"))
  file:write(head)
  for _, name in ipairs(profile_names) do
    file:write(("  %s = %q,\n"):format(name, hashes[name]))
  end
  file:write("}\n")
  file:close()
end

describe("sim: the trace of a seed #recorded", function()
  it("is the recorded one", function()
    local recorded, hashes = require("spec.fixture.trace_hashes"), {}
    for _, name in ipairs(profile_names) do
      local options = sim.mix(sim.profiles[name], { seed = 3 })
      hashes[name] = sim.run(options).trace_hash
    end
    if os.getenv("RAFT_RECORD") == "1" then
      record(hashes)
      recorded = hashes
    end
    assert.same(recorded, hashes)
  end)
end)
