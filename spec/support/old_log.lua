-- SPDX-License-Identifier: MIT
--
-- old_log.lua - constructs the log of a cluster that had not agreed on all
-- features of 1.10, for specs of the rules by which such a log is replayed.
--
-- Members refuse a peer that lacks one of these features. But a lone voter
-- greets nobody, and agrees only on the features that it announces.

local harness = require "spec.support.harness"
local members = require "spec.support.members_harness"
local probe = require "raft.probe"

local old_log = {}

-- Feature bits of core/wire/version.h. ALL gives a log in format 1.
old_log.RANDOM_SESSIONS = 0x100
old_log.KEY_SERIES = 0x400
old_log.KEEP_SESSIONS = 0x8000
old_log.LASTING_KEYS = 0x20000
old_log.ALL = harness.AGREED

--- Starts member 1 as the only voter, without the feature bits 'lacking'.
-- Returns the cluster, whose members 2 and 3 do not run, and a client.
function old_log.begin(lacking, limits, source)
  local made = probe.cluster { members = 3, voters = 1, limits = limits,
    traces = true }
  assert(made:init())
  for id = 1, 3 do
    made:set_source(id, source or "")
  end
  harness.start_as(made, 1, harness.FEATURES - lacking)
  made:run(2e6)
  return made, harness.client(made, 1)
end

--- Restarts member 1 with this build. Then makes 2 and 3 voters, so that they
-- replay its log, or get its snapshot.
function old_log.update(made)
  for id = 1, 3 do
    harness.start_as(made, id)
  end
  made:run(2e6)
  local answer = members.set(made, harness.client(made, 1, 98),
    { voters = members.members({ 1, 2, 3 }, 1) })
  assert(not answer.code, answer.message)
  made:run(1e6)
end

return old_log
