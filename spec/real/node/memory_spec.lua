-- SPDX-License-Identifier: MIT
--
-- Tests that a member shows the memory of its machine, warns before the limit,
-- and says how to start again once it has stopped there.

local Cluster = require "spec.real.cluster"
local exposition = require "spec.support.exposition"
local metrics = require "raft.internal.member.node.metrics"
local web = require "spec.real.http.web"

local MIB = 1024 * 1024

-- A command is { "keep" or "waste" or "drop", MiB }.
local HOARD = [[
  local Hoard = {}
  Hoard.__index = Hoard
  function Hoard.new() return setmetatable({ kept = {} }, Hoard) end
  function Hoard:apply(command)
    local made = {}
    for i = 1, command[2] * 16 do
      made[i] = ("x"):rep(65500) .. #self.kept .. ":" .. i
    end
    if command[1] == "keep" then
      self.kept[#self.kept + 1] = made
    elseif command[1] == "drop" then
      self.kept = {}
    end
  end
  function Hoard:query() return #self.kept end
  return Hoard]]

describe("the memory of a machine", function ()
  local cluster, client

  local function start(machine, memory, top)
    cluster = Cluster.new { count = 1 }
    cluster:start(1, nil, { memory = memory,
      machine = machine
        or web.write(cluster.dir .. "/hoard.lua", (top or "") .. HOARD) })
    client = cluster:client()
  end

  local function trouble_of(status)
    for _, trouble in ipairs(status.troubles) do
      if trouble.name == "memory_almost_full" then
        return trouble
      end
    end
  end

  local function await(what, holds)
    return cluster:wait(what, function ()
      local status = cluster:status(1)
      return status and status.machine_bytes and holds(status) and status
    end)
  end

  after_each(function ()
    client:close()
    cluster:close()
  end)

  it("includes compact maps, and is a warning before it is full", function ()
    start("raft.kv", "16MiB")
    for key = 1, 21 do
      assert(client:propose { "set", key, ("x"):rep(MIB / 2) })
    end
    local status = await("the trouble, and the last value", function (now)
      return trouble_of(now) and now.machine_bytes > 10 * MIB
    end)
    assert.matches("%-%-memory", trouble_of(status).text)
    assert.equal(16 * MIB, status.machine_bytes_limit)
    local served = exposition.read(metrics.text { status })
    for _, name in ipairs { "", "needed_", "limit_" } do
      assert.truthy(served["raft_machine_" .. name .. "bytes"], name)
    end
    assert.equal(200, web.get(cluster.addresses[1] .. "/health?linear").status)
  end)

  it("counts tables several times, and garbage not at all", function ()
    local kept, more = 30, 12
    if _VERSION == "Lua 5.1" then
      kept, more = 18, 8
    end
    start(nil, "100MiB")
    assert(client:propose { "keep", kept })
    assert(client:propose { "waste", 15 })
    await("the garbage to be collected", function (status)
      assert.is_nil(trouble_of(status))
      return status.machine_bytes > kept * MIB
        and status.machine_bytes_needed < 80 * MIB
    end)
    assert(client:propose { "keep", more })
    await("the trouble", trouble_of)
    assert(client:propose { "drop", 0 })
    await("its end", function (status) return not trouble_of(status) end)
  end)

  it("can be raised after it has stopped the member #once", function ()
    start(nil, "16MiB", 'require "raft.no_rollback"\n') -- which has no credit
    assert(client:propose { "keep", 1 })
    client:propose({ "keep", 20 }, { timeout = "200ms" })
    cluster:wait_end(1)
    local code, _, err = cluster:luaraft("serve --dir %s --memory 16MiB",
      cluster:dir_of(1))
    assert.equal(1, code)
    assert.matches("no_memory.*%-%-memory 32MiB", err)
    cluster:start(1, nil, { memory = "64MiB" })
    assert.same({ true, 2 }, { client:query(true) })
  end)
end)
