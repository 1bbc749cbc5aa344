-- SPDX-License-Identifier: MIT
--
-- final.lua - the reads of a workload after all faults have ended.
--
-- The process "final" reads all keys at any member. If several members of
-- another service answer clients, "final-N" then reads them again at member N.
-- To see whether replicas agree, so it does at luaraft's members and programs.

local judges = require "raft.internal.harness.workload.judge"
local limits = require "raft.internal.support.user_code.limits"
local objects = require "raft.internal.checker.promises.objects"
local printable = require "raft.internal.support.printable"

local final = {}

---@class FinalReads
---@field name string of the workload
---@field operations table[] one for each key
---@field drains boolean? each operation is repeated until it returns nil
---@field wants_replicas boolean whether the service promises that they agree
---@field perform fun(client: Client, process: string, operation: table):
--- boolean?, any, string? makes and records an operation; see clients.lua
---@field has_converged fun(): boolean if not, all reads are made again
---@field converge integer for how long they are repeated, in microseconds

local CLIENT_TIMEOUT, CLIENT_TIMEOUT_US = "10s", 10 * 1000 * 1000
-- A member that has just recovered may still refuse or fail a read.
local ATTEMPTS, ATTEMPT_PAUSE = 3, "300ms"
local ROUND_PAUSE = "1s"
-- A queue gets 16 elements, but may deliver each of them many times.
local DEQUEUES_MAX = 1000

-- Returns whether the final reads of a key end with its Nth answer.
local function is_finished(reads, operation, seen, count)
  if not reads.drains or seen == nil then
    return true
  elseif count == DEQUEUES_MAX then
    error(("workload %s: expected queue %.0f to become empty at the end, got %d"
      .. " elements; the last was %s"):format(reads.name, operation.key, count,
      objects.shown(seen)), 0)
  end
  return false
end

-- Makes one final read at any member, and returns what it saw. A dequeue that
-- may have taken an element is not repeated. Nor is a read that luaraft's own
-- client has already retried until its timeout.
local function read_once(reads, cluster, client, operation)
  for attempt = 1, ATTEMPTS do
    local deadline = cluster:now() + CLIENT_TIMEOUT_US
    local ok, seen, message = reads.perform(client, judges.FINAL, operation)
    if ok then
      return seen
    elseif attempt == ATTEMPTS or ok == nil and reads.drains
           or cluster.handle.kind ~= "service" and cluster:now() >= deadline
    then
      error(("workload %s: expected an answer to %s at the end, got %s: %s")
        :format(reads.name, operation.f, seen,
          printable.line(tostring(message))), 0)
    end
    cluster:sleep(ATTEMPT_PAUSE)
  end
end

local function read_anywhere(reads, cluster, client)
  for _, operation in ipairs(reads.operations) do
    local answers = 0
    repeat
      local seen = read_once(reads, cluster, client, operation)
      answers = answers + 1
    until is_finished(reads, operation, seen, answers)
  end
end

-- Makes the final reads at one member, until one of them keeps failing. What
-- that means for the run is decided by chaos/evidence/gaps.lua. A service may
-- refuse only the keys of other shards, so a refusal skips just that key. Only
-- the first such key is retried, because a follower refuses them all.
local function read_at(reads, cluster, client, id)
  local process, has_skipped = ("%s-%d"):format(judges.FINAL, id), false
  for _, operation in ipairs(reads.operations) do
    local answers, failures = 0, 0
    repeat
      local ok, seen = reads.perform(client, process, operation)
      if ok then
        answers = answers + 1
      else
        failures = failures + 1
        if seen == "not_leader" and cluster.handle.kind == "service"
           and (has_skipped or failures == ATTEMPTS) then
          has_skipped = true
          break
        elseif failures == ATTEMPTS then
          return
        end
        cluster:sleep(ATTEMPT_PAUSE)
      end
    until ok and is_finished(reads, operation, seen, answers)
  end
end

-- Returns a client for each of luaraft's members or programs that has been in
-- the configuration all along. Others need not have the latest state. One that
-- is not up has lost its disk, or cluster:settle would have failed.
local function replica_clients(cluster)
  local clients = {}
  for id = 1, cluster.member_count - cluster.spare_count do
    local status = not cluster.was_left_out[id] and cluster:status(id)
    if status and status.state == "up" and not status.witness then
      clients[#clients + 1] = { id = id,
        client = cluster:client(id, { only = true, timeout = CLIENT_TIMEOUT }) }
    end
  end
  return clients
end

--- Makes the final reads.
---@param cluster Cluster
---@param reads FinalReads
function final.run(cluster, reads)
  local serving, home = cluster.handle:servers(), nil
  if #serving < cluster.member_count then
    home = serving[1] -- not a member that hangs since its disk was wiped
  end
  local client = cluster:client(home, { timeout = CLIENT_TIMEOUT })
  local replicas = {}
  if reads.wants_replicas and cluster.handle.kind ~= "service" then
    replicas = replica_clients(cluster)
  end
  local ends, pinned = cluster:now() + reads.converge, nil
  while true do
    local is_last, servers = cluster:now() >= ends, cluster.handle:servers()
    read_anywhere(reads, cluster, client)
    if #servers > 1 then
      pinned = pinned or cluster:client { timeout = CLIENT_TIMEOUT }
      for _, id in ipairs(servers) do
        cluster.handle:pin(pinned.number, id)
        read_at(reads, cluster, pinned, id)
      end
    end
    for _, replica in ipairs(replicas) do
      read_at(reads, cluster, replica.client, replica.id)
    end
    if is_last then
      return
    end
    cluster.processes:use_limits(limits.LIMITS.judge) -- for the whole history
    if reads.has_converged() then
      return
    end
    cluster:sleep(ROUND_PAUSE)
  end
end

return final
