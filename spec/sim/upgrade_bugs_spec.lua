-- SPDX-License-Identifier: MIT
--
-- Tests a new member whose machine file differs from the cluster's. An entry in
-- the log records the cluster's code as version 1, but some commands come
-- before that entry. The member must not apply these commands with the code in
-- its own file.

local core = require "raft.core"
local sim = require "raft.sim"

local function violation(bug)
  local cluster = sim.new { members = 3, spares = 1, editions = 1,
    sourceless = 1, bug = bug,
    limits = { append_entries = 1, inflight_messages = 1, cached_bytes = 256 } }
  cluster:start_all()
  local client = cluster:client()
  for i = 1, 10 do
    client:propose { "set", "x", i }
    assert(client:wait().ok)
  end
  -- At its third start, member 4 gets a different machine file
  -- (core/sim/faults/upgrade.c).
  for _, id in ipairs { 1, 2, 3, 4, 4, 4 } do
    cluster:kill(id)
    cluster:start(id)
    cluster:run_for(2 * 1000 * 1000)
  end
  cluster:set_members(cluster:await_leader(), { 1, 2, 3, 4 })
  assert(not cluster:settle() or cluster:status(4).machine_version == 1)
  local found = cluster:result().violation
  cluster:close()
  return found and found.name
end

describe("sim: a member that knows no version", function ()
  it("applies nothing until it has received version 1", function ()
    assert.is_nil(violation())
    if core.bugs[1] then
      assert.equal("state_machine_safety",
        violation "file_before_first_version")
    end
  end)
end)
