-- SPDX-License-Identifier: MIT
--
-- One real member computes different results from the others. It must stop and
-- report the first entry that differed.

local Cluster = require "spec.real.cluster"

local WRONG = 2

describe("real: a member that computes something else #long", function ()
  local function run(count)
    local cluster = Cluster.new { count = count, steady = count == 2,
      member = { machine = "spec/real/machines/planted.lua", sandbox = false } }
    finally(function ()
      cluster:close()
    end)
    for id = 1, count do
      cluster.environment = id == WRONG and "RAFT_SPEC_PLANTED=1 " or ""
      cluster:start(id)
    end
    cluster:ready()
    local client, index = cluster:client { timeout = "30s" }, nil
    for command = 1, 300 do
      local _, result = assert(client:propose(command))
      index = command == 200 and math.abs(result) or index
    end
    client:close()
    return cluster, index
  end

  it("stops, naming the first entry that differs", function ()
    local cluster, index = run(3)
    assert.equal(1, cluster:exit_code(WRONG))
    local text = cluster:log_of(WRONG)
    assert.matches(("replica.diverged peer=%d lo=%d hi=%d"):format(WRONG,
      index, index), text, 1, true)
    assert.matches(("the result of entry %d differs from that of a majority:"
      .. " result hash %%x+ here, %%x+ there %%(diverged%%)"):format(index),
      text)
    assert.is_true(cluster:is_running(1))
    assert.is_true(cluster:is_running(3))
  end)

  it("appears in the leader's status if no majority agrees", function ()
    local cluster, index = run(2)
    local page = cluster:wait("a leader that knows", function ()
      for id = 1, 2 do
        local status = cluster:status(id)
        if status and status.diverged then
          return status
        end
      end
    end)
    assert.equal(index, page.diverged_index)
    assert.matches("trouble on member %d: results differ", (select(3,
      cluster:luaraft("status --to %s", cluster.addresses[page.id]))))
  end)
end)
