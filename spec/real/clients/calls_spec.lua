-- SPDX-License-Identifier: MIT
--
-- What the clients for Python and JavaScript tell their callers when something
-- goes wrong. calls.py and calls.mjs have the cases. Most of them end without
-- close(), and with locks held: nothing may keep the process alive.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local rig = require "spec.real.clients.rig"

local NEEDS_RELAY = { cancel = true, unknown = true, unknown_in_line = true,
  overdue = true, refusals = true, eager = true }

-- Each has its name in the programs, a title, and the lines that it prints.
local CASES = {
  { "values", "keeps bytes and large integers",
    "Failed malformed", "Failed apply_failed", "no map" },
  { "cancel", "leaves the line, or gives the lock back, when it is cancelled",
    "cancelled 1", "cancelled 0" },
  { "close", "leaves the line and ends watches before close returns",
    "1 0", "Failed cancelled", "Failed cancelled", "false true" },
  { "terminate", "can be closed by a handler of a signal", only = "Python",
    "true", "Failed cancelled", "1" },
  { "unknown", "applies a command once that is repeated with its key",
    "OutcomeUnknown", "Failed conflict", "Refused not_ready",
    "OutcomeUnknown", "Failed unreachable", "OutcomeUnknown" },
  { "unknown_in_line", "does so after a wait too",
    "OutcomeUnknown", "true 1" },
  { "overdue", "drops a spent lock, and trusts an error, after a lost answer",
    "true true", "Failed apply_failed" },
  { "refusals", "reads refusals", "Refused not_ready",
    "permit would have to wait true", "PositionLost position_lost" },
  { "eager", "does not spin if a service's question holder does not wait",
    "false" },
  { "lost", "notices at once that another client has ended a lock or lease",
    "true false", "Lost lost", "true false", "Lost lost",
    "Refused lease_ended" },
  { "jobs", "gives a job back after an error, finishes it, or loses it",
    "a 2", "false", "true" },
  { "lost_job", "does not finish a job that was lost", "Lost lost", "a 2" },
  { "count", "holds each place of a semaphore by itself",
    "Refused not_ready", "true false true", "true 1" },
}

local function start(cluster, language, arguments)
  return rig.start(cluster, language, rig.program(language, "calls"), arguments)
end

local function set(cluster, key)
  local client = cluster:client()
  assert(client:propose { "set", key, true })
  client:close()
end

-- Returns the certificates of a reader, and of two clients that get nothing.
local function make_certificates(cluster)
  local own, dir = cluster.member.tls, cluster.dir
  local function issue(tls, name, role)
    assert(raft.cert.client { tls = tls, name = name, role = role })
    return ("%s/client-%s.crt"):format(tls, name)
  end
  assert(raft.cert.authority { tls = dir .. "/next", name = "next",
    from = own })
  local list = { issue(own, "reader", "read"), issue(own, "revoked", "write"),
    issue(dir .. "/next", "bob", "write") }
  assert(raft.cert.revoke { tls = own, name = "revoked" })
  return list
end

local function replace_cluster(cluster)
  cluster:kill(1)
  cluster:wait_end(1)
  Cluster.sh("rm -r " .. cluster:dir_of(1))
  assert(raft.init { id = 1, dir = cluster:dir_of(1), name = "new",
    members = cluster.addresses })
  cluster:start(1)
end

for _, language in ipairs(rig.LANGUAGES) do
  describe("the client for " .. language.name .. " #once", function ()
    local cluster, relays, relay

    lazy_setup(function ()
      cluster = rig.cluster { count = 1 }
      relays, relay = rig.relay(cluster)
    end)

    lazy_teardown(function ()
      cluster:close()
      relay:close()
    end)

    for _, case in ipairs(CASES) do
      if not case.only or case.only == language.name then
        it(case[2], function ()
          local arguments = { case[1] }
          if NEEDS_RELAY[case[1]] then
            arguments[2] = relays
          end
          local printed = rig.finish(start(cluster, language, arguments))
          -- The code of an unknown outcome is that of the last request.
          assert.equal(table.concat(case, "\n", 3) .. "\n",
            (printed:gsub("(OutcomeUnknown) %S+", "%1")))
        end)
      end
    end

    it("ends a wait for a lock, and a watch, when it is denied", function ()
      local secure = rig.cluster { count = 1, tls = true }
      finally(function ()
        secure:close()
      end)
      set(secure, "first")
      local arguments = make_certificates(secure)
      table.insert(arguments, 1, "denied")
      secure.member.tls = secure.member.tls .. "/client-spec.crt"
      local denied = "Failed denied\n"
      assert.equal(denied:rep(2) .. "returned first\n" .. denied:rep(6),
        rig.finish(start(secure, language, arguments)))
    end)

    it("outlasts an outage, and notices a new cluster", function ()
      local own = rig.cluster { count = 1 }
      finally(function ()
        own:close()
      end)
      local pipe = start(own, language, { "outage" })
      local function expect(...)
        for _, line in ipairs { ... } do
          assert.equal(line, pipe:read "*l")
        end
      end
      expect "ready"
      own:kill(1)
      expect("contact false", "ended true")
      own:start(1)
      expect "contact true"
      set(own, "back")
      expect("back true", "ready")
      replace_cluster(own)
      assert.equal("PositionLost position_lost\ntrue true\n", rig.finish(pipe))
    end)
  end)
end
