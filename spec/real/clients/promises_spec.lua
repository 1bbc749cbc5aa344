-- SPDX-License-Identifier: MIT
--
-- The judges of the workloads lock, jobs and watch read what the clients for
-- Python and JavaScript have told their callers. Meanwhile leaders are killed,
-- and relay.py loses and delays answers.

local json = require "raft.internal.support.json"
local promises = require "raft.internal.harness.workload.promises"
local rig = require "spec.real.clients.rig"

-- Waits for 'writes' further writes at first, and after each kill.
local function kill_leaders(cluster, client, rounds, writes)
  local function events()
    local _, answer = assert(client:query { "events", "changes" })
    return promises.number_of(answer.position)
  end
  for round = 0, rounds do
    local before = events()
    cluster:wait("further writes", function ()
      return events() > before + writes
    end)
    if round < rounds then
      local id = cluster:leader()
      cluster:kill(id)
      cluster:start(id)
    end
  end
end

-- Returns the broken promises by workload. 'mode' is for the program.
local function judge(language, rounds, change, mode)
  local cluster = rig.cluster {}
  local client = cluster:client()
  local relays, relay = rig.relay(cluster)
  finally(function ()
    client:close()
    cluster:close()
    relay:close()
  end)
  local pipe = rig.start(cluster, language, rig.program(language, "workload"),
    { cluster.to, relays, mode }, change)
  -- A mistake may show only if the answer to a write is among those lost.
  kill_leaders(cluster, client, rounds, change and 70 or 15)
  assert(client:propose { "put", "stop", true })
  local _, history = assert(json.decode(rig.finish(pipe)))
  local broken = {}
  for _, name in ipairs { "lock", "jobs", "watch" } do
    assert.is_true(change ~= nil or #history[name] > 10, name)
    for number, operation in ipairs(history[name]) do
      operation.number = number
    end
    broken[name] = promises[name](history[name], { keep = 10000 })
  end
  return broken
end

local MISTAKES = {
  { "sends no idempotency key", "watch", "comes twice",
    py = { "Idempotency-Key:", "Other:" },
    mjs = { '"Idempotency-Key"', '"Other"' } },
  { "resumes a watch from the wrong place", "watch", "a gap",
    py = { "self._items[0][", "self._items[-1][" },
    mjs = { "position = event.position", "position = answer.position" } },
  { "counts a lock's time from the answer", "lock", "two holders",
    py = { "deadline = sent +", "deadline = monotonic() +" },
    mjs = { "_ends = Number(call.sent) +", "_ends = now() +" } },
}

for _, language in ipairs(rig.LANGUAGES) do
  describe("the client for " .. language.name .. " #once", function ()
    it("keeps its promises in 2 rounds of SIGKILL", function ()
      assert.same({}, judge(language, 2))
    end)

    it("keeps its promises in 20 rounds of SIGKILL #search", function ()
      assert.same({}, judge(language, 20))
    end)

    if language.name == "Python" then
      it("keeps them with workers that fork", function ()
        assert.same({}, judge(language, 2, nil, "fork"))
      end)

      it("is found out if a child releases a lock #search", function ()
        local change = { "if self._pid == os.getpid():", "if True:" }
        assert.matches("two holders",
          judge(language, 0, change, "fork").lock or "nothing")
      end)
    end

    for _, mistake in ipairs(MISTAKES) do
      it("is found out if it " .. mistake[1] .. " #search", function ()
        local broken = judge(language, 0, mistake[language.ending])
        assert.matches(mistake[3], broken[mistake[2]] or "nothing")
      end)
    end
  end)
end
