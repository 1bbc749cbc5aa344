-- SPDX-License-Identifier: MIT
--
-- The client for Python among processes, threads and tasks. hosts.py has the
-- cases.

local Cluster = require "spec.real.cluster"
local rig = require "spec.real.clients.rig"

local PYTHON = rig.LANGUAGES[1]

local CASES = {
  { "many_commands", "needs one key for many commands and clients" },
  { "large_results", "frees a large result, although its series ends" },
  { "abandoned_series", "keeps the key of an unknown outcome" },
  { "failed_forget", "loses no job while it frees the result" },
  { "own_series", "does not use its parent's keys" },
  { "taken_mutex", "works after a fork while a thread had its mutex" },
  { "inherited_blocks", "gives nothing back that its parent holds" },
  { "own_block", "lets a child finish a job in a block of its own" },
  { "inherited_pool", "works under asyncio in a child" },
  { "deadline", "sets ended in a child, and while the name server is silent" },
  { "cancel_wait", "cancels one wait, and keeps the lock of an earlier one" },
  { "cancel_late", "gives back a lock that comes with the cancellation" },
  { "unreferenced", "warns of a lock without references, and renews it" },
  { "many_tasks", "serves other calls while many tasks wait" },
  { "late_task", "gives back a lock that a cancelled task has not seen" },
  { "cancelled_block", "ends an asynchronous block like any other" },
  { "cancelled_watch", "loses no event if a watching task is cancelled" },
}

describe("the client for Python #once", function ()
  local cluster

  lazy_setup(function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.services",
      format = 2, limits = { key_bytes = 64 * 1024 } } }
    cluster.to = cluster.addresses[1]
    cluster:start_all()
    cluster:ready()
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  for _, case in ipairs(CASES) do
    it(case[2], function ()
      assert.equal("", rig.finish(rig.start(cluster, PYTHON,
        rig.program(PYTHON, "python/hosts"), { case[1] })))
    end)
  end
end)
