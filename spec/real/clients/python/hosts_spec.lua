-- SPDX-License-Identifier: MIT
--
-- The client for Python among processes, threads and tasks. hosts.py has the
-- cases.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local rig = require "spec.real.clients.rig"

local PYTHON = rig.LANGUAGES[1]

local CASES = {
  { "many_commands", "needs one key for many commands and clients" },
  { "large_results", "frees a large result, although its series ends" },
  { "abandoned_series", "keeps the key of an unknown outcome" },
  { "later_attempt", "repeats a waiting command from the attempt in doubt" },
  { "failed_forget", "loses no job while it frees the result" },
  { "cloned_series", "gives clones of a process different keys" },
  { "subclass", "serves a subclass that was written for 1.0.0" },
  { "answered_first", "takes an answer that came before the cancellation" },
  { "reset", "resets the connection of a command that it gives up" },
  { "late_import", "can be imported while the interpreter exits" },
  { "late_loop", "serves an event loop after the main thread has ended" },
  { "patched_socket", "reuses no connection from before a patch by gevent" },
  { "own_series", "does not use its parent's keys" },
  { "own_sender", "does not mark its requests as its parent's" },
  { "taken_mutex", "works after a fork while a thread had its mutex" },
  { "inherited_blocks", "gives nothing back that its parent holds" },
  { "own_block", "lets a child finish a job in a block of its own" },
  { "inherited_pool", "works under asyncio in a child" },
  { "deadline", "sets ended in a child, and while the name server is silent" },
  { "cancel_wait", "cancels one wait, and keeps the lock of an earlier one" },
  { "cancel_late", "gives back a lock that comes with the cancellation" },
  { "unreferenced", "warns of a lock without references, and renews it" },
  { "many_tasks", "serves other calls while many tasks wait" },
  { "cancel_at_once", "cancels a command before its thread has noticed" },
  { "old_tls", "says that its Python lacks TLS 1.3" },
  { "crowded", "pauses when a member has no room for its wait" },
  { "busy_leader", "stays with an overloaded leader, and names the overload" },
  { "distant", "waits for the leader if the follower is distant too" },
  { "newest_first", "serves new calls first under overload, and fails none" },
  { "slow", "leaves a slow member, but only for a healthy one" },
  { "moving_up", "wakes a waiter when a connection is free for it" },
  { "outage", "fails a burst in an outage without sending it, and recovers" },
  { "lone_failure", "goes on with a burst of which one call fails" },
  { "alarm", "lets the TimeoutError of a signal's handler through" },
  { "interrupted", "leaves no mutex taken if a wait is interrupted" },
  { "short_of_time", "gathers calls in one batch while its threads are busy" },
  { "closed_threads", "ends its threads as it closes" },
  { "long_queue", "counts the wait for a thread as a sign of overload" },
  { "late_task", "gives back a lock that a cancelled task has not seen" },
  { "cancelled_block", "ends an asynchronous block like any other" },
  { "cancelled_watch", "loses no event if a watching task is cancelled" },
  { "cancelled_follow", "loses no change if a following task is cancelled" },
  { "shared_watch", "gives each event once to threads that share a watch" },
  { "shared_async_watch", "gives each event once to tasks that share a watch" },
  { "awaited_contact", "awaits an on_contact that is a coroutine function" },
  { "prompt_contact", "reports an outage one timeout after the first failure" },
  { "delayed_release", "gives a job back after a delay" },
}

local TLS_CASES = {
  { "pickled", "is pickled as its settings" },
  { "handshake", "does not fork while OpenSSL works on a handshake" },
  { "patched_ssl", "connects after gevent has replaced the class for TLS" },
  { "forged_list", "refuses a revocation list with a wrong signature" },
}

local function run(cluster, name)
  assert.equal("", rig.finish(rig.start(cluster, PYTHON,
    rig.program(PYTHON, "python/hosts"), { name })))
end

describe("the client for Python #once", function ()
  local cluster

  lazy_setup(function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.services",
      limits = { key_bytes = 64 * 1024 } } }
    cluster.to = cluster.addresses[1]
    cluster:start_all()
    cluster:ready()
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  for _, case in ipairs(CASES) do
    it(case[2], function ()
      run(cluster, case[1])
    end)
  end

  for _, case in ipairs(TLS_CASES) do
    it(case[2], function ()
      local secure = rig.cluster { count = 1, tls = true }
      finally(function ()
        secure:close()
      end)
      assert(raft.cert.member { tls = secure.member.tls, id = 9 })
      assert(raft.cert.revoke { tls = secure.member.tls, name = 9 })
      run(secure, case[1])
    end)
  end
end)
