-- SPDX-License-Identifier: MIT
--
-- Measures how one member's slow disk or link affects the write latency, in
-- virtual time, and the leader's memory usage.

local sim = require "raft.sim"

local MS, S = 1000, 1000 * 1000

local LIMITS = { append_bytes = 4096, append_entries = 8,
  inflight_messages = 6, inflight_bytes = 12288, cached_bytes = 32768,
  retained_entries = 100000, snapshot_bytes = 2 ^ 40 }
local VALUE = ("v"):rep(2000)
local WRITES = 150

local function started(seed)
  local cluster = sim.new { members = 3, seed = seed, limits = LIMITS,
    deadline_us = 60 * S }
  cluster:start_all()
  local leader = cluster:await_leader(5 * S)
  local client = cluster:client()
  return cluster, leader, leader % 3 + 1, client
end

-- Makes 'count' sequential writes, and calls the optional function 'each' after
-- each write. Returns a table of four maxima: the write latency in virtual
-- microseconds ('took'), the leader's 'memory', and the 'messages' and 'bytes'
-- in flight to the member 'slow'.
local function write(cluster, leader, slow, client, count, each)
  local most = { took = 0, memory = 0, messages = 0, bytes = 0 }
  for i = 1, count do
    local began = cluster:now()
    assert(client:propose { "set", "k", VALUE:sub(1, i * 997 % 2000) .. i })
    local done
    repeat
      cluster:run_for(1 * MS)
      local status = cluster:status(leader)
      local peer = status.peers[slow]
      most.memory = math.max(most.memory, status.memory)
      most.messages = math.max(most.messages, peer.inflight_messages)
      most.bytes = math.max(most.bytes, peer.inflight_bytes)
      done = client:take()
    until done
    assert.is_true(done.ok, done.code)
    most.took = math.max(most.took, cluster:now() - began)
    if each then
      each()
    end
  end
  return most
end

local function lag(cluster, leader, slow)
  local status = cluster:status(leader)
  return status.last - status.peers[slow].match
end

-- Each function slows the disk or the link of the member 'slow' by the time
-- 'by'. A time of 0 removes the slowdown.
local kinds = {
  disk = function (cluster, _, slow, by)
    cluster:slow(slow, by)
  end,
  link = function (cluster, leader, slow, by)
    cluster:slow_link(leader, slow, by)
    cluster:slow_link(slow, leader, by)
  end,
}

describe("sim: a member that is far behind", function ()
  for name, slow_down in pairs(kinds) do
    it("for its slow " .. name .. " costs the others nothing", function ()
      local cluster, leader, slow, client = started(7)
      local before = write(cluster, leader, slow, client, WRITES)
      slow_down(cluster, leader, slow, 900 * MS)
      local during = write(cluster, leader, slow, client, WRITES)
      local behind = lag(cluster, leader, slow)
      assert.is_true(behind > 64, behind)
      slow_down(cluster, leader, slow, 0)
      local caught_up
      local after = write(cluster, leader, slow, client, WRITES, function ()
        caught_up = caught_up or lag(cluster, leader, slow) <= 1
      end)
      assert.is_true(caught_up)
      for _, most in ipairs { during, after } do
        assert.is_true(most.took <= before.took + 2 * MS, most.took)
        assert.is_true(most.memory <= before.memory + LIMITS.cached_bytes
          + LIMITS.inflight_bytes, most.memory)
        assert.is_true(most.messages <= LIMITS.inflight_messages)
        assert.is_true(most.bytes <= LIMITS.inflight_bytes, most.bytes)
      end
      -- The number of messages in flight reached its limit.
      assert.equal(LIMITS.inflight_messages, during.messages)
      assert.is_true(after.bytes > LIMITS.inflight_bytes / 2, after.bytes)
      cluster:close()
    end)
  end
end)
