-- SPDX-License-Identifier: MIT
--
-- trio.lua - three members of harness.lua with a machine version, a session and
-- small log segments, for specs that harm one of them.

local assert = require "luassert"
local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SECOND = 1e6

local Trio = {}
Trio.__index = Trio

--- Starts the members. The result has the cluster as 'made', and the ids of the
-- 'leader' and of one 'follower'.
function Trio.new(limits)
  limits = limits or {}
  limits.retained_entries = limits.retained_entries or 2
  limits.segment_bytes, limits.batch_bytes = 4096, 1024
  local made = probe.cluster { members = 3, limits = limits, traces = true }
  assert(made:init())
  for id = 1, 3 do
    made:set_source(id, "one")
    made:start(id)
  end
  made:run(2 * SECOND)
  local leader = harness.leader(made, 3)
  local client = harness.client(made, leader)
  return setmetatable({ made = made, leader = leader, follower = leader % 3 + 1,
    client = client, session = client:open_session(), acknowledged = {} }, Trio)
end

--- Commits 'count' commands: "command 1;", "command 2;", and so on. Every other
-- one has an idempotency key in place of the session.
function Trio:fill(count)
  for _ = 1, count do
    local number = #self.acknowledged + 1
    local command = ("command %d;"):format(number)
    local params = { command, self.session, number, number }
    if number % 2 == 0 then
      params = { command, { key = "key" .. number } }
    end
    assert.equal(number, self.client:ask("propose", params).result)
    self.acknowledged[number] = command
  end
  self.made:run(SECOND / 5)
end

--- Has a member take a snapshot, and returns the name of the file.
function Trio:snapshot(id)
  assert(self.made:snapshot(id))
  self.made:run(SECOND / 5)
  return ("snapshot-%016d"):format(self.made:status(id).snapshot)
end

--- Cuts the follower off until it needs the leader's snapshot. Returns the name
-- of that file.
function Trio:leave_behind()
  harness.cut_off(self.made, self.follower, true)
  self:fill(10)
  self:snapshot(self.leader)
  self:fill(3)
  return self:snapshot(self.leader)
end

function Trio:reconnect()
  harness.cut_off(self.made, self.follower, false)
end

function Trio:restart(id)
  self.made:crash(id)
  self.made:start(id)
end

--- Sends a query after which the member has to rebuild its machine.
function Trio:spoil(id)
  harness.client(self.made, id, 5):send("query", { "runaway", "stale" })
  self.made:settle()
end

function Trio:upgrade(request)
  request.code = select(2, assert(core.encode { name = "next" }))
  harness.client(self.made, self.leader, 2):administer("upgrade", { request })
  self.made:settle()
end

--- Asserts that a member has stopped, or has refused to start.
function Trio:assert_stopped(id, code, pattern)
  local _, its_code, text = self.made:state(id)
  assert.equal(code, its_code, text)
  assert.matches(pattern, text)
end

--- Asserts that all members soon have exactly the acknowledged commands, and
-- the same sessions, keys and version.
function Trio:assert_whole()
  local made, views = self.made, {}
  made:run(6 * SECOND)
  for id = 1, 3 do
    assert.same({ "up", "ok", "" }, { made:state(id) })
    assert.same(self.acknowledged, harness.applied(made, id))
    local status = harness.client(made, id, 9):ask("status", {}).result
    views[id] = { status.applied, status.sessions, status.keys,
      status.machine_version, made:status(id).result_hash }
    assert.same(views[1], views[id])
  end
end

return Trio
