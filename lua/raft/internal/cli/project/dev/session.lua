-- SPDX-License-Identifier: MIT
--
-- session.lua - one run of luaraft dev: its cluster, its client, and the
-- version in force.

local Members = require "raft.internal.cli.project.dev.members"
local Messages = require "raft.internal.cli.project.dev.messages"
local bare = require "raft.machine.bare"
local checks = require "raft.internal.cli.project.dev.checks"
local client = require "raft.client"
local core = require "raft.core"
local line = require "raft.machine.line"
local version = require "raft.internal.member.upgrade.version"

---@class raft.dev.Session
---@field terminal raft.dev.Terminal
---@field source raft.dev.Source
---@field add_rollback boolean? as for admin:upgrade
---@field messages raft.dev.Messages
---@field members raft.dev.Members
---@field caller string the name under which lines are sent, or ""
---@field client raft.Client that of 'caller'
---@field clients table<string, raft.Client> by caller; their commands may wait
---@field in_force raft.upgrade.Active
---@field handlers raft.machine.Description empty for a plain machine
---@field page MemberProcess? the member whose live page was announced
---@field is_behind boolean? the files may differ from the version in force
---@field complaint string? what was last said against the files
---@field waiting integer how many typed commands wait
---@field checked integer? checks.lua goes on after this entry; nil: never
---@field copy raft.state.Replay? the machine that it checks
---@field is_unstorable boolean? it has said that the state cannot be saved
---@field is_saving_due boolean? it has put off that check until no line waits
---@field has_quit boolean?
---@field failure string? why it cannot go on
local Session = {}
Session.__index = Session

local TIMEOUT = "10s" -- of a call

---@param args { scratch: string, dir: string, terminal: raft.dev.Terminal,
--- source: raft.dev.Source, add_rollback: boolean? }
---@return raft.dev.Session
function Session.new(args)
  local messages = Messages.new(args.terminal)
  return setmetatable({ terminal = args.terminal, source = args.source,
    add_rollback = args.add_rollback,
    messages = messages, waiting = 0, caller = "", clients = {},
    members = Members.new { scratch = args.scratch, dir = args.dir,
      terminal = args.terminal, messages = messages } }, Session)
end

---@param code string
---@return raft.machine.Description
local function handlers_of(code)
  if version.decode(code).module == "raft.kv" then
    return line.KV
  end
  return bare.read({ commands = true }, { code = code }, bare.describe)
    or { command = {}, query = {} }
end

---@param in_force raft.upgrade.Active
function Session:note_version(in_force)
  if not self.in_force or self.in_force.code ~= in_force.code then
    self.handlers = handlers_of(in_force.code)
  end
  self.in_force = in_force
end

--- Asks the leader for the version in force, if there is a leader.
function Session:ask_version()
  local leader = self.members:leader()
  local now = leader and leader:operate("version", {})
  if now and now.number > 0 then
    self:note_version(now)
  end
end

--- Prints the URL of the live page, unless the last one still works. A follower
--- serves it, since the leader is the first member that people kill.
function Session:show_page()
  if self.page and self.page.process then
    return
  end
  self.page = nil
  for _, member in ipairs(self.members:running()) do
    if not self.page or self.page.role == "leader" then
      self.page = member
    end
  end
  if self.page then
    self.terminal:say("live page: http://%s/",
      self.members.addresses[self.page.id])
  end
end

-- Returns whether all members have the machine's code. From then on each of
-- them can start without its files.
local function have_code(members)
  for _, member in ipairs(members:running()) do
    local now = member:operate("version", {})
    if not (now and now.number > 0) then
      return false
    end
  end
  return true
end

--- Chooses the caller of the next lines.
---@param name string "": none
function Session:call_as(name)
  if not self.clients[name] then
    local at = self.members.addresses
    local args = { at[1], at[2], at[3], timeout = TIMEOUT }
    if name ~= "" then
      args.tls = self.members:certify(name)
      self.terminal:say("other clients call as %s with --tls %s", name,
        args.tls)
    end
    self.clients[name] = assert(client.new(args))
  end
  self.caller, self.client = name, self.clients[name]
end

--- Starts the cluster, with the state that its directory holds.
---@return true?
---@return string? message
---@return boolean? is_mistake the message is about the machine's files
function Session:start()
  local members, source = self.members, self.source
  local code, mistake = source:load {}
  if not code and not core.file_look(members[1].dir) then
    return nil, mistake, true
  end
  local last, message = members:prepare()
  if not last then
    return nil, message
  end
  self.messages:begin(last == 0 and 0 or last + 1)
  self.in_force, self.page, self.is_behind = nil, nil, true
  checks.close(self)
  self.checked, self.is_unstorable = last, false
  members:start(members, { machine = code and source.machine,
    machine_options = source.options })
  members:await(function()
    self:ask_version()
    return self.in_force and have_code(members)
  end)
  if not self.in_force and last > 0 then
    return nil, "the cluster has not started; to start without its state,"
      .. " remove " .. members.dir
  elseif not self.in_force then
    return nil, "the cluster has not started"
  end
  self:call_as(self.caller)
  self.terminal:say("%s runs on three members%s", source.machine,
    self.in_force.index <= last and ", with the state in " .. members.dir or "")
  self.terminal:say("export LUARAFT_TO=%s",
    table.concat(members.addresses, ","))
  self:show_page()
  return true
end

--- Ends the commands that wait.
function Session:close_clients()
  for name, one in pairs(self.clients) do
    one:close()
    self.clients[name] = nil
  end
end

function Session:close()
  checks.close(self)
  self:close_clients()
  self.members:close()
end

return Session
