-- SPDX-License-Identifier: MIT
--
-- Runs the programs of 1.0.0 for Python and JavaScript, with today's clients
-- and with those of the previous release.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

-- What cases of that version's calls.py and calls.mjs print.
local CASES = {
  { "jobs", "^a 2\nfalse\ntrue\n$" },
  { "unknown", "^OutcomeUnknown %S+\nFailed conflict\nRefused not_ready\n",
    needs_relay = true },
  { "unknown_in_line", "^OutcomeUnknown %S+\ntrue 1\n$", needs_relay = true },
}

for _, language in ipairs(rig.LANGUAGES) do
  describe("the client for " .. language.name .. " #full #once", function ()
    local old, cluster

    -- 'change' is as for rig.start.
    local function check(change)
      cluster:ready()
      local relays, relay = rig.relay(cluster)
      finally(function ()
        relay:close()
      end)
      local function run(program, arguments)
        return rig.finish(rig.start(cluster, language, program, arguments,
          change))
      end
      local large = ("x"):rep(5000) -- a result that clients ask to forget
      local example = web.read(old.root .. "/docs/clients.md")
        :match("```" .. language.block .. "\n(.-)```"):gsub("to ann", large)
      assert.equal("up\n" .. large .. "\n", run(example, {}))
      local calls = web.read(old.root .. "/spec/real/clients/calls."
        .. language.ending)
      for _, case in ipairs(CASES) do
        assert.matches(case[2],
          run(calls, { case[1], case.needs_relay and relays }))
      end
    end

    before_each(function ()
      old = earlier.build "93dc9ac4"
      cluster = Cluster.new { count = 1,
        member = { machine = "raft.services" } }
      cluster.to = cluster.addresses[1]
    end)

    after_each(function ()
      cluster:close()
    end)

    it("runs the programs of 1.0.0", function ()
      cluster:start(1)
      check()
    end)

    it("of the previous release works until the upgrade", function ()
      local previous = earlier.build(earlier.PREVIOUS)
      local path = "docs/clients/luaraft_client." .. language.ending
      previous:store_version(cluster, {})
      cluster:start(1)
      check { web.read(path), web.read(previous.root .. "/" .. path) }
    end)
  end)
end
