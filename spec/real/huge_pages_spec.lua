-- SPDX-License-Identifier: MIT
--
-- When a member asks for huge pages after a fork
-- (bindings/machine/memory/large.c). The library spec/fixture/collapses.c
-- prints the requests into the member's output.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local workshop = require "spec.workshop"

local ALLOWED, FORBIDDEN = "always [madvise] never", "always madvise [never]"
local SOURCE = [[
  local M = {} M.__index = M
  function M.new() return setmetatable({ list = {} }, M) end
  function M:apply(mib)
    for n = 1, mib * 16 do self.list[n] = ("x"):rep(65000) .. n end
  end
  function M:snapshot() return self.list end
  function M:restore(list) self.list = list end
  return M]]

describe("after a forked snapshot, a member #once", function ()
  -- Returns whether a member with about 'mib' MiB of strings asks for huge
  -- pages. 'setting' is the system's setting for them; nil: there is none.
  local function collapses(mib, setting)
    local machine = workshop.write(SOURCE)
    local cluster = Cluster.new { count = 1, member = { machine = machine } }
    local file = cluster.dir .. "/huge"
    finally(function ()
      cluster:close()
      os.remove(machine)
    end)
    if setting then
      workshop.write(setting, file)
    end
    cluster:preload("collapses", "SPEC_HUGE_PAGES=" .. file)
    cluster:start(1)
    local client = cluster:client { timeout = "60s" }
    assert(client:propose(mib))
    client:close()
    assert(raft.admin(cluster:dir_of(1)):snapshot())
    assert.equal(1, cluster:status(1).snapshots_forked)
    return cluster:log_of(1):find("collapse\n", 1, true) ~= nil
  end

  it("asks for huge pages for a large state", function ()
    assert.is_true(collapses(40, ALLOWED))
  end)

  it("does not for a small state", function ()
    assert.is_false(collapses(8, ALLOWED))
  end)

  it("does not if the administrator has turned them off", function ()
    assert.is_false(collapses(40, FORBIDDEN))
  end)

  it("does not if the system has none", function ()
    assert.is_false(collapses(40))
  end)
end)
