-- SPDX-License-Identifier: MIT
--
-- Tests that a cluster of processes outlives its hosts.

local Cluster = require "spec.real.cluster"
local Hosts = require "spec.real.membership.hosts"
local configuration = require "raft.internal.support.member.configuration"
local raft = require "raft"

local OLD, JOINT, NEW = 1, 2, 3 -- the configurations of a replacement
local SLOW_SYNC_US = 250 * 1000

local hosts

local function phase_of(members)
  if #members == 3 then
    return NEW
  end
  return members[4].voter and JOINT or OLD
end

local function stored_phase(host)
  local found = assert(raft.core.directory_look { dir = host.dir })
  local _, latest = assert(raft.core.decode(found.configuration))
  return phase_of(configuration.members(latest))
end

local function call(method, request)
  local client = assert(raft.client { hosts.list[1].at, hosts.list[2].at,
    timeout = Cluster.WAIT .. "s" })
  local _, result = assert(client[method](client, request))
  client:close()
  return result
end

-- Replaces a voter, and kills the leader, the follower and the spare when they
-- have stored the phases 'wanted'. Returns false if the kill came too late.
local function interrupt(wanted)
  local leader, others = hosts:settle(), {}
  for _, host in ipairs(hosts.list) do
    if host ~= leader then
      others[#others + 1] = host
    end
  end
  call("propose", { "set", "x", others[1].id })
  local trio = { leader, others[2], hosts:add() }
  local least = math.min(wanted[1], wanted[2], wanted[3])
  for i, host in ipairs(trio) do
    Hosts.fault(host, "sync %d", wanted[i] == least and SLOW_SYNC_US or 0)
  end
  hosts:drop(others[1])
  for i, host in ipairs(trio) do
    hosts:wait("the step", function ()
      local status = assert(Hosts.status(host))
      local phase = phase_of(status.members)
      return phase > wanted[i] or phase == wanted[i] and phase ~= OLD
        and status.stable >= status.configuration
    end)
  end
  Hosts.kill(trio[1], trio[2], trio[3])
  local is_hit = true
  for i, host in ipairs(trio) do
    is_hit = is_hit and stored_phase(host) == wanted[i]
  end
  hosts:start(trio[1])
  hosts:start(trio[2])
  -- The voters elect a leader first, which truncates what only the spare has.
  assert.equal(others[1].id, call("query", { "get", "x" }))
  hosts:start(trio[3])
  hosts:settle()
  return is_hit and trio[3].pid ~= nil
end

-- Returns the median descriptors of 'count' replacements.
local function median_files(out, first, count)
  local files, round = {}, 0
  for descriptors in out:gmatch "(%d+) descriptors" do
    round = round + 1
    if round >= first and #files < count then
      table.insert(files, tonumber(descriptors))
    end
  end
  table.sort(files)
  return files[count / 2]
end

describe("on hosts that come and go,", function ()
  before_each(function () hosts = Hosts.new(Hosts.prepare()) end)
  after_each(function () hosts:close() end)

  it("a joiner passes a hung address of a name #long #all", function ()
    hosts:settle()
    Cluster.sh("kill -STOP " .. hosts.list[1].pid)
    local joiner = hosts:add()
    Hosts.kill(joiner)
    assert.equal(joiner.id,
      assert(raft.core.directory_look { dir = joiner.dir }).member)
  end)

  for _, step in ipairs {
    { OLD, OLD, OLD, "the roll call #full" },
    { OLD, OLD, JOINT, "the spare's joint entry #long #all" },
    { OLD, JOINT, OLD, "the follower's joint entry #full" },
    { JOINT, OLD, OLD, "the leader's joint entry #full" },
    { JOINT, JOINT, JOINT, "all joint entries #long #all" },
    { JOINT, JOINT, NEW, "the spare's last entry #full" },
    { JOINT, NEW, JOINT, "the follower's last entry #full" },
    { NEW, JOINT, JOINT, "the leader's last entry #full" },
    { NEW, NEW, NEW, "all last entries #full" },
  } do
    it("a replacement ends if all are killed after " .. step[4], function ()
      hosts:wait("a kill in time", function () return interrupt(step) end)
    end)
  end

  local function turn_over(count, mode)
    local code, out = Cluster.sh(("%s %s spec/real/membership/turnover.lua"
      .. " %s %d %s"):format(hosts.environment, Hosts.LUA, hosts.dir, count,
      mode))
    assert.equal(0, code, out)
    assert.is_true(tonumber(out:match "on (%d+) hosts") >= count + 3)
    return out
  end

  for _, mode in ipairs { "plain", "tls" } do
    it("a client outlives the founders #long #all, " .. mode, function ()
      turn_over(5, mode)
    end)

    it("host 200 costs what the first did #full, " .. mode, function ()
      local out = turn_over(200, mode)
      local first, last = median_files(out, 1, 40), median_files(out, 161, 40)
      assert.is_true(last / first < 1.5, out)
    end)
  end
end)
