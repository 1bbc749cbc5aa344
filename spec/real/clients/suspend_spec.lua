-- SPDX-License-Identifier: MIT
--
-- A host that was suspended relies on no lease from before. The client for
-- JavaScript has its case in javascript/mocked.mjs, and nginx in the spec of
-- its manual page.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local workshop = require "spec.support.workshop"

local HOLDERS = {
  { name = "Lua", file = "holder.lua", program = [[
local client = assert(require "raft.client" { arg[1], timeout = "60s" })
local lock = assert(client:lock("a", { ttl = "59s" }))
print(lock:held())
io.open(os.getenv "SPEC_SUSPENDED", "w"):close()
print(lock:held())
]], command = Cluster.COMMAND:match "%S+" },
  { name = "Python", file = "holder.py", program = [[
import os, sys
from luaraft_client import Client
lock = Client(sys.argv[1], timeout=60).lock("a", ttl=59)
print(str(lock.held).lower())
open(os.environ["SPEC_SUSPENDED"], "w").close()
print(str(lock.held).lower())
]], command = "env PYTHONPATH=bindings/python " .. rig.LANGUAGES[1].command
    .. " -B" },
}

describe("after a suspend of its host #once", function()
  local cluster

  after_each(function() cluster:close() end)

  local function preload()
    cluster:preload("host_suspend",
      "SPEC_SUSPENDED=" .. cluster.dir .. "/suspended")
  end

  for _, holder in ipairs(HOLDERS) do
    it("a client in " .. holder.name .. " holds no lock", function()
      cluster = rig.cluster { count = 1 }
      preload()
      local path = workshop.write(holder.program,
        cluster.dir .. "/" .. holder.file)
      assert.same({ 0, "true\nfalse\n" }, { Cluster.sh(("%s %s %s %s"):format(
        cluster.environment, holder.command, path, cluster.to)) })
    end)
  end

  it("a leader has no lease, but its locks have not expired", function()
    cluster = Cluster.new { count = 2, steady = true,
      member = { machine = "raft.services" } }
    cluster:start(2)
    preload()
    cluster:start(1)
    cluster:ready()
    local client = cluster:client()
    finally(function() client:close() end)
    assert(client:propose { "acquire", "a", "ann", "59s" })
    assert(raft.admin(cluster:dir_of(1)):set { lease = "59s" })
    cluster:wait("a lease", function()
      return client:query({ "get", "x" }, { read = "lease" })
        and cluster:status(1).has_lease
    end)
    cluster:kill(2, "STOP")
    workshop.write("", cluster.dir .. "/suspended")
    assert.is_nil((client:query({ "get", "x" },
      { read = "lease", timeout = "300ms" })))
    cluster:kill(2, "CONT")
    assert(client:propose { "set", "x", 1 })
    assert.equal("ann", select(2, client:query { "holder", "a" }).owner)
  end)
end)
