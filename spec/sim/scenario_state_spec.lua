-- SPDX-License-Identifier: MIT
--
-- cluster:state in the simulator.

local raft = require "raft"

local HEAD = [[
local M = {}
M.__index = M
function M.new() return setmetatable({ sum = 0 }, M) end
function M:apply(n) self.sum = self.sum + n end
]]

local function verdict_of(machine, run)
  local result = raft.scenario { machine = machine, run = run,
    sim_options = { limits = { retained_entries = 2 } } }:run()
  return result.violation and result.violation.text or result.not_applicable
    or "ok", result
end

-- Returns the verdict of a run in which a machine with these further methods
-- gets the command 5, and the leader's state.
local function after_five(methods)
  local base, state = os.tmpname(), nil
  local file = assert(io.open(base .. ".lua", "w"))
  file:write(HEAD, methods, "\nreturn M\n")
  file:close()
  local verdict = verdict_of(base .. ".lua", function(cluster)
    cluster:client():propose(5)
    state = cluster:state(cluster:leader())
  end)
  os.remove(base .. ".lua")
  os.remove(base)
  return verdict, state
end

describe("cluster:state", function()
  it("returns the user's fields of a service, on each member", function()
    assert.equal("ok", (verdict_of("docs/examples/locks.lua", function(cluster)
      local token = cluster:client():propose { "acquire", "a", "ann", "1h" }
      cluster:settle()
      for id = 1, 3 do
        assert.same({ held = { a = { owner = "ann", token = token } } },
          cluster:state(id))
      end
    end)))
  end)

  it("returns the snapshot, also if there is a digest", function()
    assert.same({ "ok", { 5 } }, { after_five [[
      function M:snapshot() return { self.sum } end
      function M:restore(image) self.sum = image[1] end
      function M:digest() return "short" end]] })
  end)

  it("returns the fields if the snapshot comes in pieces", function()
    assert.same({ "ok", { sum = 5 } }, { after_five [[
      function M:snapshot() return function() self.sum = -1 end end
      function M:restore() end]] })
  end)

  it("raises an error for a machine without snapshots", function()
    assert.matches("scenario_state_spec.lua:%d+: cluster:state: member %d: "
      .. ".*expected a machine with the method 'snapshot'",
      (after_five 'require "raft.no_rollback"'))
  end)

  it("returns the fields that luaraft saves for a machine", function()
    assert.same({ "ok", { sum = 5 } }, { after_five "" })
  end)

  it("is not applicable to the simulator's own machine", function()
    assert.matches("only machines in Lua show their state",
      (verdict_of("register", function(cluster) cluster:state(1) end)))
  end)

  it("says that a member is down, and shows no half of a restore", function()
    local seen = {}
    assert.equal("ok", (verdict_of("raft.kv", function(cluster)
      local client = cluster:client()
      client:propose { "set", "x", 0 }
      cluster:settle()
      local id = cluster:others(cluster:leader())[1]
      cluster:kill(id)
      assert.same({ nil, ("cluster:state: member %d: the member is not up")
        :format(id), "unreachable" }, { cluster:state(id) })
      for x = 1, 20 do
        client:propose { "set", "x", x }
      end
      cluster:snapshot(cluster:leader())
      cluster:sleep "1s"
      cluster:restart(id)
      repeat
        cluster:sleep "50us"
        local state, _, code = cluster:state(id)
        seen[code or state.x or "empty"] = true
      until seen[20]
    end)))
    assert.is_true(seen.busy)
  end)

  it("changes nothing in the run", function()
    local function hash_of(looks)
      local seen = 0
      local verdict, result = verdict_of("raft.services", function(cluster)
        local client = cluster:client()
        for i = 1, 30 do
          client:propose { "set", "k" .. i, i, "50ms" }
          cluster:snapshot(1 + i % 3)
          for id = 1, looks do
            seen = seen + (cluster:state(id) and 1 or 0)
          end
        end
      end)
      assert.equal("ok", verdict)
      assert.is_true(seen >= 25 * looks)
      return result.trace_hash
    end
    assert.equal(hash_of(0), hash_of(3))
  end)
end)
