-- SPDX-License-Identifier: MIT
--
-- hosts.lua - gives each member a network namespace, so that a partition drops
-- packets as a real network does: TCP connections stay open at both ends.
--
--   luaraft-PID-1 ─ eth0 10.77.0.1 ─┐
--   luaraft-PID-2 ─ eth0 10.77.0.2 ─┼─ br0 10.77.0.254, luaraft-PID-hub:
--   luaraft-PID-3 ─ eth0 10.77.0.3 ─┘  this thread and its clients
--
-- This module gives the original namespace of the process the name
-- luaraft-PID-home, so that the process can return to it. It changes nothing
-- else in that namespace. Namespace names contain the process id, so that the
-- next run can remove the namespaces that a dead process left behind.
--
-- A link is cut at the receiver, which drops the packets of the sender. TCP
-- needs both directions, so cutting one direction stops the other after a
-- while, too.

local core = require "raft.core"
local output = require "raft.support.output"
local shell = require "raft.support.shell"

---@class Hosts
---@field dir string
---@field tag string prefix of the names of the namespaces
---@field log string the file with the output of the shells
---@field file file*? the file 'log', open for reading
---@field shells table[] one shell in each member's namespace
---@field asked integer number of commands sent to the shells
---@field heard integer number of commands that the shells have completed
local Hosts = {}
Hosts.__index = Hosts

local chaos_hosts = {}

local CLIENTS = 0
local HUB = 254 -- last byte of the bridge's IP address, which clients use
local NETWORK = "10.77.0."
-- Timeout for changing a firewall rule with nft; generous for busy computers.
local ANSWER_US = 5 * 1000 * 1000
local POLL_US = 1000

local function address_of(id)
  return NETWORK .. (id == CLIENTS and HUB or id)
end

-- ---- commands -------------------------------------------------------------

-- Runs a shell command. Returns whether it succeeded, and its output on one
-- line.
local function sh(format, ...)
  local ok, output_text = shell.finish(format, ...)
  return ok, (output_text:gsub("[\r\n]+", "; "))
end

local function own_number()
  local file = io.open("/proc/self/stat", "rb")
  local number = file and file:read("*n")
  if file then
    file:close()
  end
  return number
end

-- Returns why network namespaces cannot be used, or nil if they can.
local function obstacle()
  if not own_number() then
    return "expected Linux, got a system without /proc/self"
  end
  local _, user = sh("id -u")
  if user ~= "0" then
    return "expected to be root, got user " .. user
  end
  for _, program in ipairs { "ip", "nft" } do
    if not sh("command -v %s", program) then
      return ("expected the program %s on PATH, got none"):format(program)
    end
  end
end

--- Returns the name prefix of all namespaces of this process.
---@return string
function chaos_hosts.tag()
  return ("luaraft-%d"):format(own_number() or 0)
end

-- ---- cleaning up ----------------------------------------------------------

local SWEEP = [[
for name in $(ip netns list | grep -o '^luaraft-[0-9]*-[0-9a-z]*'); do
  number=${name#luaraft-}
  if [ ! -e "/proc/${number%%-*}" ]; then
    ip netns del "$name" || true
  fi
done]]

--- Removes the namespaces of processes that no longer run.
function chaos_hosts.sweep()
  sh(SWEEP)
end

-- ---- creating the hosts ---------------------------------------------------

local SETUP = [[
tag=%s pid=%d rules=%s network=%s
ip netns attach "$tag-home" "$pid"
ip netns add "$tag-hub"
ip -n "$tag-hub" link add br0 type bridge
ip -n "$tag-hub" addr add "${network}%d/24" dev br0
ip -n "$tag-hub" link set br0 up
ip -n "$tag-hub" link set lo up
ip netns exec "$tag-hub" nft -f "$rules"
for id in $(seq %d); do
  ip netns add "$tag-$id"
  ip link add "m$id" netns "$tag-hub" type veth peer name eth0 \
    netns "$tag-$id"
  ip -n "$tag-hub" link set "m$id" master br0 up
  ip -n "$tag-$id" addr add "$network$id/24" dev eth0
  ip -n "$tag-$id" link set eth0 up
  ip -n "$tag-$id" link set lo up
  ip netns exec "$tag-$id" nft -f "$rules"
done]]

local RULES = [[
table inet luaraft {
  set silent { type ipv4_addr; }
  chain input {
    type filter hook input priority 0; policy accept;
    ip saddr @silent drop
  }
}
]]

local function enter(self, name)
  local ok, message = core.enter_network(("/run/netns/%s-%s"):format(self.tag,
    name))
  if not ok then
    error(message, 0)
  end
end

--- Calls a function in the namespace of a member.
---@param id integer 0: the namespace of the clients
---@param fn function
---@return any ... up to three results of fn
function Hosts:within(id, fn)
  enter(self, id == CLIENTS and "hub" or id)
  local ok, one, two, three = pcall(fn)
  enter(self, "hub")
  if not ok then
    error(one, 0)
  end
  return one, two, three
end

local function start_shells(self, nodes)
  for id = 0, nodes do
    self.shells[id] = assert(self:within(id, function()
      return core.process_start { "/bin/sh", log = self.log }
    end))
  end
end

--- Creates the namespaces. Raises a one-line error if that is impossible.
---@param given { nodes: integer, dir: string } dir: an existing directory
---@return Hosts
function chaos_hosts.new(given)
  local why = obstacle()
  if why then
    error("network namespaces: " .. why, 0)
  end
  chaos_hosts.sweep()
  local self = setmetatable({ dir = given.dir, number = own_number(),
    tag = chaos_hosts.tag(), log = given.dir .. "/hosts.log",
    shells = {}, asked = 0, heard = 0 }, Hosts)
  local rules = self.dir .. "/rules.nft"
  assert(output.write(rules, "own", { RULES }))
  ---@type boolean, string?
  local ok, output_text = sh(SETUP, self.tag, self.number, rules, NETWORK, HUB,
    given.nodes)
  if ok then
    ok, output_text = pcall(start_shells, self, given.nodes)
  end
  if not ok then
    self:close()
    error("network namespaces: " .. tostring(output_text), 0)
  end
  return self
end

-- ---- blocking traffic between hosts ---------------------------------------

--- Blocks or unblocks a link in one direction. Call flush to wait until the
--- change has taken effect.
---@param from integer 0: the clients
---@param to integer
---@param is_cut boolean
function Hosts:cut(from, to, is_cut)
  self.shells[to]:write(("nft %s element inet luaraft silent '{ %s }'"
    .. " && echo done\n"):format(is_cut and "add" or "delete",
      address_of(from)))
  self.asked = self.asked + 1
end

local function read_answers(self)
  self.file = self.file or io.open(self.log, "rb")
  local text = self.file and self.file:read("*a") or ""
  for line in text:gmatch("[^\n]+") do
    if line ~= "done" then
      error("network namespaces: " .. line, 0)
    end
    self.heard = self.heard + 1
  end
  if self.file then
    self.file:seek("cur", 0) -- clears the end-of-file state
  end
end

--- Waits until all requested changes have taken effect.
function Hosts:flush()
  local ends = core.now() + ANSWER_US
  while self.heard < self.asked do
    read_answers(self)
    if self.heard < self.asked then
      if core.now() > ends then
        error("network namespaces: nft does not answer", 0)
      end
      core.poll({}, {}, POLL_US)
    end
  end
end

--- Returns the address of a member: "10.77.0.2".
---@param id integer
---@return string
function Hosts:address(id) -- luacheck: no self
  return address_of(id)
end

-- ---- removing the hosts ---------------------------------------------------

--- Returns to the original namespace and removes the others. Further calls do
--- nothing.
function Hosts:close()
  if self.is_closed then
    return
  end
  self.is_closed = true
  for _, process in pairs(self.shells) do
    process:close()
  end
  if self.file then
    self.file:close()
  end
  core.enter_network(("/run/netns/%s-home"):format(self.tag))
  sh([[tag=%s
  for name in $(ip netns list | grep -o "^$tag-[0-9a-z]*"); do
    ip netns del "$name" || true
  done]], self.tag)
end

return chaos_hosts
