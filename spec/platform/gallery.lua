-- SPDX-License-Identifier: MIT
--
-- Runs the findings of the gallery and their controls, as an ordinary user.
-- scripts/platforms/gallery installs the servers, and runs this file.

local Runs = require "spec.real.chaos_runs"
local user = require "spec.real.supervisor.user"

local LOST = "%d+ of %d+ acknowledged writes? %a+ lost"

-- Each finding, and what its failure must say.
local FINDINGS = {
  { "nats/fsync", LOST },
  { "nats/diverge", "replicas%-agree: the members differ" },
  { "nats/rot", LOST },
  { "nats/rejoin", LOST },
  { "mongodb/w1", LOST },
  { "redis/sentinel", LOST },
  { "redis/reshard", LOST },
  { "etcd/defrag", "nil pointer dereference" },
  { "mariadb/galera_crash", LOST },
  { "mariadb/galera_stale", "append: not linearizable" },
  { "mariadb/repeatable_read", "not snapshot%-isolation: .*G%-single" },
  { "celery/early_ack", "\n +worker>pay [^\n]*LOST" },
}

-- A finding depends on timing, so a run may miss it. A control gets one run.
local ATTEMPTS = 3

describe("the gallery #search", function()
  local runs

  before_each(function()
    runs = Runs.new()
    user.give(runs)
  end)

  after_each(function()
    runs:close()
  end)

  local function run(name)
    return runs:run(("%s/scripts/gallery/%s.lua"):format(user.ROOT, name),
      user.prefix() .. ' env PATH="$PATH"')
  end

  for _, finding in ipairs(FINDINGS) do
    local name, failure = finding[1], finding[2]

    it("shows " .. name, function()
      local code, said
      for _ = 1, ATTEMPTS do
        code, said = run(name)
        if code ~= 0 then
          break
        end
      end
      assert.equal(1, code, said)
      assert.matches(failure, said)
    end)

    it("passes the control of " .. name, function()
      local code, said = run(name .. "_control")
      assert.equal(0, code, said)
    end)
  end
end)
