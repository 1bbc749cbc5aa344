-- SPDX-License-Identifier: MIT
--
-- members.lua - the three member processes of luaraft dev. The kernel kills
-- them when this process ends (bindings/system/process.c).

local advice = require "raft.machine.advice"
local certificates = require "raft.internal.chaos.certificates"
local chaos_process = require "raft.internal.chaos.process"
local chaos_records = require "raft.internal.chaos.records"
local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local gitignore = require "raft.internal.support.member.gitignore"
local input = require "raft.internal.support.input"
local inspect = require "raft.inspect"
local moved = require "raft.internal.member.node.moved"
local node = require "raft.node"
local output = require "raft.internal.support.output"

---@class raft.dev.Members
---@field [integer] MemberProcess
---@field dir string has the members' directories
---@field addresses string[]
---@field scratch string
---@field certificates ChaosCertificates? once a caller has been named
---@field records Records
---@field terminal raft.dev.Terminal
local Members = {}
Members.__index = Members

local COUNT, HOST = 3, "127.0.0.1"
local PATIENCE_US, PAUSE_US = 30 * 1000 * 1000, 20 * 1000
-- Ends a handler's endless loop within a second, and names its line. This is
-- ten times what the simulator allows a call.
local INSTRUCTIONS = 100 * 1000 * 1000
-- This file has the ports of the last start, and marks the directory as ours.
local PORTS = "/dev-ports"
local ALL_STOPPED = "a command that stops the members stays in their log: fix"
  .. " the file, and erase the state (:reset)"

---@param args { scratch: string, dir: string, terminal: raft.dev.Terminal,
--- messages: raft.dev.Messages } the logs go to 'scratch'
---@return raft.dev.Members
function Members.new(args)
  local self = setmetatable({ dir = args.dir, terminal = args.terminal,
    scratch = args.scratch }, Members)
  for id = 1, COUNT do
    self[id] = chaos_process.new { id = id, dir = args.scratch, options = {} }
    self[id].dir = ("%s/%d"):format(args.dir, id)
  end
  self.records = chaos_records.new { member_count = COUNT, wall = 0, keep = 1,
    path = function(id) return self[id].log end,
    on_record = function(record)
      local member = self[record.member]
      if member then
        if member.process then
          member:observe(record)
        end
        args.messages:take(member.id .. "." .. member.starts, record)
      end
    end }
  return self
end

-- ---- directories -----------------------------------------------------------

-- Returns the ports of the last start, or others in place of those that are
-- taken. All stay open until the end, so that they differ.
---@param last string
---@return string[]
local function free_ports(last)
  local ports, servers, next_port = {}, {}, last:gmatch "%d+"
  for id = 1, COUNT do
    local server, port = core.web_listen(HOST, next_port() or "0")
    if not server then
      server, port = assert(core.web_listen(HOST, "0"))
    end
    servers[id], ports[id] = server, ("%d"):format(port)
  end
  for _, server in ipairs(servers) do
    server:close()
  end
  return ports
end

---@return string? problem why the directory cannot be used
local function check_directory(self)
  local is_made, why = file_tree.make(self.dir)
  if not is_made then
    return why
  end
  for _, name in ipairs(core.file_list(self.dir) or {}) do
    if name ~= "." and name ~= ".." and name ~= ".gitignore"
       and not core.file_look(self.dir .. PORTS) then
      return self.dir .. ": expected an empty directory, or one of luaraft dev"
    end
  end
  for _, member in ipairs(self) do
    if select(3, core.directory_look { dir = member.dir }) == "locked" then
      return self.dir .. " is in use by another luaraft dev"
    end
  end
end

--- Chooses the ports, and makes the members' directories or reuses them.
---@return integer? last the last index in the logs; 0: they are new
---@return string? message
function Members:prepare()
  local problem = check_directory(self)
  if problem then
    return nil, problem
  end
  gitignore.offer(self.dir, gitignore.DATA .. "/[123]/\n/.gitignore\n")
  local ports, last = free_ports(input.read(self.dir .. PORTS) or ""), 0
  self.addresses = {}
  for id, port in ipairs(ports) do
    self.addresses[id] = HOST .. ":" .. port
  end
  local ok, message = output.write(self.dir .. PORTS, "own",
    { table.concat(ports, " ") .. "\n" })
  for id, member in ipairs(self) do
    if ok and core.file_look(member.dir) then
      local is_open, directory = inspect.open(member.dir)
      if is_open then
        last = math.max(last, directory.log.last)
        directory.survey:close()
      end
      ok, message = moved.move { dir = member.dir, addresses = self.addresses }
    elseif ok then
      ok, message = node.init { id = id, dir = member.dir, name = "dev",
        members = self.addresses }
    end
  end
  return ok and last or nil, message
end

--- Ends all members, and removes their state.
function Members:erase()
  for _, member in ipairs(self) do
    self:kill(member)
    file_tree.remove(member.dir)
  end
end

-- ---- processes -------------------------------------------------------------

--- Reads the members' logs, and says which members have stopped by themselves.
function Members:look()
  for id, member in ipairs(self) do
    local has_ended = member.process and member.process:ended(0)
    self.records:read(id)
    if has_ended and member:has_ended() then
      self.terminal:fail("member %d has stopped: %s", id,
        advice.added_to(member.detail or "its process has ended"))
      if #self:running() == 0 then
        self.terminal:say("%s", ALL_STOPPED)
      end
    end
  end
end

---@return MemberProcess[]
function Members:running()
  local list = {}
  for _, member in ipairs(self) do
    if member.process then
      list[#list + 1] = member
    end
  end
  return list
end

---@return boolean
function Members:has_majority()
  return #self:running() > COUNT / 2
end

--- Waits until a function returns a true value, while a majority runs.
---@param fn fun(): any
---@return any value nil: the wait was in vain
function Members:await(fn)
  local ends = core.now() + PATIENCE_US
  self:look()
  while self:has_majority() and core.now() < ends do
    local value = fn()
    if value then
      return value
    end
    core.poll({}, {}, PAUSE_US)
    self:look()
  end
end

-- A new leader knows what is committed only once an entry of its own term is.
---@param status table see node:status()
---@return boolean
local function is_ready_leader(status)
  return status.role == "leader" and status.commit_term == status.term
    and status.applied >= status.commit
end

--- Waits for a leader that has applied its log.
---@return MemberProcess?
function Members:leader()
  return self:await(function()
    for _, member in ipairs(self) do
      local status = member:status()
      if status and is_ready_leader(status) then
        return member
      end
    end
  end)
end

--- Starts members, and waits until they listen or have stopped.
---@param list MemberProcess[]
---@param options table? of raft.node, for this start only
function Members:start(list, options)
  for _, member in ipairs(list) do
    member.options = options or {}
    member.options.instructions = INSTRUCTIONS
    if self.certificates then
      member.options.tls = self.certificates.dir
      member.options.tls_allow_plain = true
    end
    member:start()
  end
  self:await(function()
    for _, member in ipairs(list) do
      if member.state == "opening" then
        return false
      end
    end
    return true
  end)
end

---@param member MemberProcess
function Members:kill(member)
  member:kill()
  self.records:read(member.id) -- its last lines are not those of its next start
end

--- Returns the path of a caller's certificate. Members believe no other proof
--- of a name, so the first call restarts them with TLS.
---@param name string
---@return string
function Members:certify(name)
  if not self.certificates then
    self.certificates = certificates.new(self.scratch .. "/tls", COUNT, "dev")
    local running = self:running()
    for _, member in ipairs(running) do
      self:kill(member)
    end
    self:start(running)
    self:leader()
  end
  return self.certificates:client(name)
end

function Members:close()
  for _, member in ipairs(self) do
    member:kill()
  end
  self.records:close()
end

return Members
