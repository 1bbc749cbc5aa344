-- SPDX-License-Identifier: MIT
--
-- Under callers.allow, each client can finish what it was allowed to begin.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.tls.site"
local plain = require "raft.plain"
local raft = require "raft"
local rig = require "spec.real.clients.rig"

-- The job is delayed, so its worker has to wait.
local SERVICE = [[
require "raft.atomic"
local count = require("raft.ordered").count
local S = require("raft.service").new((require "raft.services"))
local function own(self, name) return name == self:caller() end
function S.command:order()
  return self.command.put(self, self:caller(), "job", { delay = "500ms" })
end
function S.query:left()
  return count(self.locks) + count(self.jobs)
end
require("raft.callers").allow(S, { order = true, acquire = own, take = own,
  acquire_slot = own, claim_period = own, ["lease.grant"] = "ann",
  left = "ops" })
return S]]

local PROGRAMS = { py = [[
from luaraft_client import Client
with Client() as client:
    with client.lock("ann", ttl=600):
        client.propose(["order"])
        with client.take("ann", ttl=600, wait=60) as job:
            print(job.value)
]], mjs = [[
import { Client } from "./luaraft_client.mjs";
const client = new Client();
await client.lock("ann", { ttl: 600000 }, async () => {
  await client.propose(["order"]);
  await client.take("ann", { ttl: 600000, wait: 60000 },
    (job) => console.log(job.value));
});
await client.close();
]] }

describe("an allowed lock, wait and job are finished #slow", function()
  local site, crt

  before_each(function()
    site = Site.new(1)
    Site.write(site.dir .. "/service.lua", SERVICE)
    assert(site:start(1, { machine = site.dir .. "/service.lua" }))
    crt = site:issue("ann", "write")
  end)

  after_each(function() site:close() end)

  local function check_finished()
    local ops = site:client((site:issue("ops", "write")))
    assert.equal(0, (select(2, ops:query { "left" })))
  end

  for name, new in pairs { client = raft.client, plain = plain } do
    it("by raft." .. name, function()
      local client = assert(new { site.addresses[1], tls = crt })
      finally(function() client:close() end)
      assert(client:propose { "order" })
      local _, job = assert(client:propose({ "take", "ann", "10min" },
        { wait = "1min" }))
      assert(client:propose { "extend", job.receipt, 1, "10min" })
      assert(client:propose { "done", job.receipt })
      if name == "client" then -- raft.plain has no locks
        assert.equal("denied", (select(3, client:lock "bob")))
        local lock = assert(client:lock("ann", { ttl = "10min" }))
        assert(client:propose { "renew", "ann", lock.token, "10min" })
        assert(client:query { "holder", "ann" })
        assert(lock:release())
        assert(assert(client:lease()):revoke())
      end
      check_finished()
    end)
  end

  it("by luaraft lock", function()
    local function lock(words)
      return Cluster.sh(("%s lock --to %s --tls %s --ttl 10min %s -- echo ran")
        :format(Cluster.COMMAND, site.addresses[1], crt, words))
    end
    for _, words in ipairs { "ann", "ann --count 2", "ann --every 1h" } do
      assert.same({ 0, "ran\n" }, { lock(words) })
    end
    assert.matches("ann may not call acquire", (select(2, lock "bob")))
    check_finished()
  end)

  for _, language in ipairs(rig.LANGUAGES) do
    it("by " .. language.name .. " #once", function()
      local cluster = { dir = site.dir, host = site.host,
        to = site.addresses[1], member = { tls = crt } }
      assert.equal("job\n", rig.finish(rig.start(cluster, language,
        PROGRAMS[language.ending], {})))
      check_finished()
    end)
  end
end)
