-- SPDX-License-Identifier: MIT
--
-- Runs "luaraft serve --peers" with one shared certificate under random faults,
-- while a client writes. The first faults hit the founding. Nobody helps the
-- cluster: a host only starts again with the same line. fleet.lua has the
-- checks.

local Fleet = require "spec.real.peers.fleet"
local core = require "raft.core"
local helper = require "spec.support.helper"
local raft = require "raft"

local ROUNDS = helper.full and 4 or 1 -- each has every fault

-- A file, and the hosts at which it shows that a founding is at a certain step.
local MOMENTS = {
  { "peers.d/offers", 1, 2, 3 }, { "log-0000000001", 1 },
  { "log-0000000001", 2, 3 },
}

local Storm = {}
Storm.__index = Storm

local function issue(fleet)
  local tls = fleet.dir .. "/tls"
  assert(raft.cert.authority { tls = tls, name = "storm" })
  assert(raft.cert.member { tls = tls, id = 1, any_id = true })
  local _, made = assert(raft.cert.client { tls = tls, name = "writer",
    role = "write" })
  fleet.tls = made.certificate
  return tls
end

function Storm.new(fleet, seed)
  fleet.story = "seed " .. seed
  return setmetatable({ fleet = fleet, random = helper.random(seed),
    tls = issue(fleet) }, Storm)
end

function Storm:start(host)
  Fleet.start(host, Fleet.serve(host, self.fleet:with_peers(host, {
    "--tls", self.tls, "--drop-after", "3s", "--bootstrap",
    "--limits", '{"snapshot_bytes":"16KiB","segment_bytes":"64KiB"}' })))
end

function Storm:running()
  local hosts = {}
  for _, host in ipairs(self.fleet.hosts) do
    if host.process then
      hosts[#hosts + 1] = host
    end
  end
  return hosts
end

function Storm:any()
  return self.random:pick(self:running())
end

-- Lets a fault last. No check depends on this time.
function Storm:linger(most_ms)
  local ends = core.now() + self.random:integer(0, most_ms) * 1000
  self.fleet:wait("a pause", function ()
    self.fleet:ids() -- looks for second clusters and directories
    return core.now() >= ends
  end)
end

function Storm:restart(hosts, signal, is_wiped)
  for _, host in ipairs(hosts) do
    host.process:signal(signal)
    host.may_end = true
  end
  for _, host in ipairs(hosts) do
    self.fleet:stop(host, signal)
    if is_wiped then
      Fleet.wipe(host)
    end
  end
  self:linger(500)
  for _, host in ipairs(hosts) do
    self:start(host)
  end
end

function Storm:kill()
  self:restart({ self:any() }, "KILL")
end

function Storm:kill_all()
  self:restart(self:running(), "KILL")
end

function Storm:stop()
  self:restart({ self:any() }, "TERM")
end

function Storm:wipe()
  self:restart({ self:any() }, "KILL", true)
end

function Storm:pause()
  local host = self:any()
  host.process:signal "STOP"
  self:linger(4000)
  host.process:signal "CONT"
end

-- Two hosts come or go. One that returns has the log of a removed member.
function Storm:scale()
  for number = 4, 5 do
    local host = self.fleet.hosts[number]
    if host.process then
      self.fleet:stop(host)
    else
      self:start(host)
    end
  end
end

function Storm:strike(fault)
  self.fleet.story = self.fleet.story .. ", " .. fault
  self[fault](self)
  self:linger(1000)
end

function Storm:disturb_founding()
  local hosts, moment = self.fleet.hosts, self.random:pick(MOMENTS)
  for _, number in ipairs(self.random:shuffle { 1, 2, 3 }) do
    self:start(hosts[number])
  end
  self.fleet:wait(moment[1], function ()
    for i = 2, #moment do
      local dir = hosts[moment[i]].dir
      if core.file_look(dir .. "/" .. moment[1])
         or core.file_look(dir .. "/results") then -- the step has passed
        return true
      end
    end
  end, 2000)
  for _, fault in ipairs(self.random:shuffle { "wipe", "kill", "kill_all" }) do
    self:strike(fault)
  end
end

-- A disk or a host goes for good only while all hosts vote. Otherwise the
-- majority might be lost, which needs an operator.
function Storm:round()
  for _, fault in ipairs(self.random:shuffle { "kill", "kill_all", "stop",
      "pause", "wipe", "wipe", "scale", "scale" }) do
    if fault == "wipe" or fault == "scale" then
      self.fleet:settle()
      self.fleet:await_writes(5)
    end
    self:strike(fault)
  end
end

describe("hosts with peers and a shared certificate", function ()
  for seed in helper.seeds(helper.full and 4 or 1) do
    it("keep each write through a storm, seed " .. seed .. " #all", function ()
      local fleet = Fleet.new(5)
      finally(function ()
        fleet:close()
      end)
      local storm = Storm.new(fleet, seed)
      fleet:allow_writes(math.huge)
      storm:disturb_founding()
      for _ = 1, ROUNDS do
        storm:round()
      end
      local ids = fleet:settle()
      assert.equal(3, #ids)
      fleet:await_writes(5)
      fleet:check_writes()
    end)
  end
end)
