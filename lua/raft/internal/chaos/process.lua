-- SPDX-License-Identifier: MIT
--
-- process.lua - controls one member that runs as a process of this computer.
--
-- A Process tracks the member's directory, its last reported state, and the
-- faults that must be injected again after each restart. Methods that end the
-- process wait for it to exit, so that its directory lock and port are free.

local user_line = require "raft.internal.support.user_code.user_line"
local chaos_member = require "raft.internal.chaos.member"
local core = require "raft.core"
local output = require "raft.internal.support.output"
local sim_options = require "raft.internal.harness.sim.options"

---@class MemberProcess
---@field id integer
---@field dir string
---@field log string the file that receives the process's trace output
---@field listen string? the listen address of a member that joins later, and so
--- cannot find its address in its Raft log
---@field state "down"|"opening"|"up"|"stopped"
---@field starts integer how often the process was started
---@field set_faults table<string, string|false> the commands for ongoing
--- faults, which are sent again at each start
---@field names string[] the keys of set_faults, in order
---@field options table options of raft.node
---@field witnesses integer? as the option of the simulator
---@field options_path string the file that passes the options to the process
---@field modules string package.cpath of the process
---@field within fun(fn: function): ... calls fn in its network namespace
---@field wall integer? offset of its wall clock, in microseconds
---@field is_lost boolean? a fault has destroyed data on its disk
---@field has_lied boolean? its disk has skipped syncs
---@field promised table? its last status before a lying disk lost power
---@field has_forgotten boolean? its directory lacks a term or entry that it had
---@field has_returned boolean? and yet it has taken part again
---@field must_refuse boolean? its log is damaged beyond repair, so the test
--- fails if the member starts
---@field request_message string? why its latest admin request has failed
---@field request_code string?
---@field readers table<integer, any> the helper processes that read its state
---@field upgrader any? the helper process that sends an upgrade request
--- (chaos/upgrade.lua)
local Process = {}
Process.__index = Process

local chaos_process = {}

-- How long to wait for the process to exit after a simulated power failure.
local DYING_US = 500 * 1000
local STATUS_US = 300 * 1000 -- longest time to wait for an answer
local REFUSAL_US = 50 * 1000
local NOTHING = "\144" -- an empty array in MessagePack

-- ---- how a process is started ---------------------------------------------

--- Returns the interpreter that runs this program.
---@return string
function chaos_process.interpreter()
  local arg = rawget(_G, "arg") or {}
  local at = -1
  while arg[at - 1] do
    at = at - 1
  end
  if arg[at] then
    return arg[at]
  end
  return rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match("%d.%d")
end

local CODE = [[
package.path, package.cpath = %q, %q
if jit and jit.version == "LuaJIT 2.1.0-beta3" then jit.off() end
require(%q).run(%q)
]]

--- Creates a member whose process is not started.
---@param options { id: integer, dir: string, options: table, modules: string?,
--- within: function?, witnesses: integer? } 'dir' is the parent directory of
--- all members, and 'options' is passed to raft.node. within(fn) calls fn in
--- the member's network namespace.
---@return MemberProcess
function chaos_process.new(options)
  local base = ("%s/%d"):format(options.dir, options.id)
  return setmetatable({
    id = options.id, dir = base, log = base .. ".log", state = "down",
    options = options.options, options_path = base .. ".options",
    readers = {}, witnesses = options.witnesses,
    set_faults = {}, names = {}, paused = false, starts = 0, term = 0,
    modules = options.modules or package.cpath,
    within = options.within or function(fn)
      return fn()
    end,
  }, Process)
end

local function write_options(self)
  local member_options = { id = self.id, dir = self.dir, listen = self.listen }
  for name, value in pairs(self.options) do
    member_options[name] = value
  end
  if sim_options.has_bit(self.witnesses, self.id)
     and (self.starts % 2 == 0 or not sim_options.has_bit(self.witnesses, 0))
  then
    member_options.witness, member_options.machine = true, nil
  end
  local ok, message = output.write(self.options_path, "own",
    { select(2, assert(core.encode(member_options))) })
  if not ok then
    error(("member %d: %s"):format(self.id, message), 0)
  end
end

--- Starts a Lua process that calls require(module).run(argument). The output of
--- that process goes to this member's log file.
---@param module string
---@param argument string
---@return any?
---@return string? message
function Process:run_module(module, argument)
  return core.process_start { chaos_process.interpreter(), "-e",
    CODE:format(package.path, self.modules, module, argument), log = self.log }
end

--- Starts the process.
---@return boolean is_started false: the process is already running
function Process:start()
  if self.process then
    return false
  end
  write_options(self)
  local process, message = self.within(function()
    return self:run_module("raft.internal.chaos.member", self.options_path)
  end)
  if not process then
    error(("member %d: %s"):format(self.id, message), 0)
  end
  self.process, self.state, self.starts = process, "opening", self.starts + 1
  self.code, self.detail, self.role, self.paused = nil, nil, nil, false
  self.faulted = self.set_faults.left and true or false
  for _, name in ipairs(self.names) do
    if self.set_faults[name] then
      process:write(self.set_faults[name] .. "\n")
    end
  end
  return true
end

-- ---- faults ---------------------------------------------------------------

--- Sends a command to the process. Does nothing if the process is not running.
---@param line string see core/uv/faults.h
function Process:send(line)
  if self.process then
    self.process:write(line .. "\n")
  end
end

--- Starts or ends a fault that persists across restarts.
---@param name string name of the fault
---@param line string|false|nil the command that starts the fault; false or nil:
--- send 'undo' instead
---@param undo string the command that ends the fault
function Process:set_fault(name, line, undo)
  self:store_fault(name, line)
  self:send(line or undo)
end

--- Stores a fault command to be sent at each later start. The running process
--- is not affected.
---@param name string
---@param line string|false|nil
function Process:store_fault(name, line)
  if self.set_faults[name] == nil then
    self.names[#self.names + 1] = name
  end
  self.set_faults[name] = line
end

-- ---- ending ---------------------------------------------------------------

-- Closes the process handle and marks the member as down.
local function clean_up(self)
  self.process:close()
  self.process, self.state, self.role, self.paused = nil, "down", nil, false
end

--- Stops the process until the kill or crash that must follow.
function Process:freeze()
  if self.process then
    self.process:signal("STOP")
  end
end

--- Ends the process. All unsynced writes are lost, because the member
--- buffers them in memory until the sync.
---@return boolean is_done false: the process was not running
function Process:kill()
  if not self.process then
    return false
  end
  clean_up(self)
  return true
end

--- Simulates a power failure: unsynced writes reach the disk only in part.
---@param bits integer a random number that decides which unsynced sectors reach
--- the disk; -1: all of them
---@return boolean is_done false: the process was not running
function Process:crash(bits)
  if not self.process then
    return false
  end
  if not self.paused and self.state == "up" then
    self:send(("die %.0f"):format(bits))
    self.process:signal("CONT") -- it may be frozen
    self.process:ended(DYING_US)
  end
  clean_up(self)
  return true
end

function Process:pause()
  if not self.process or self.paused then
    return false
  end
  self.paused = self.process:signal("STOP")
  return true
end

function Process:resume()
  if not self.process or not self.paused then
    return false
  end
  self.process:signal("CONT")
  self.paused = false
  return true
end

--- Checks whether the process has ended by itself since the last call.
---@return boolean
function Process:has_ended()
  local how, code
  if self.process then
    how, code = self.process:ended(0)
  end
  if how then
    clean_up(self)
    self.state = "stopped"
    if how == "exit" and code == chaos_member.LOG_FAILED then
      error(("member %d has ended: it cannot write to %s; is that disk full?")
        :format(self.id, self.log), 0)
    end
  end
  return how ~= nil
end

-- ---- requests -------------------------------------------------------------

--- Requests the member's status through the socket in its directory, which
--- works even when the member is cut off from the network.
---@return table? status in the format of node:status(); nil: no answer
function Process:status()
  if self.state ~= "up" or self.paused then
    return nil
  end
  return (core.ask(self.dir, "status", NOTHING, STATUS_US))
end

--- Sends an admin request, and waits a short time for its result.
---@param method string
---@param params any[]
---@param is_brief boolean? waits only as long as a refusal takes
---@return any result nil: the request has failed, or has not completed yet
function Process:operate(method, params, is_brief)
  local result
  if self.state == "up" and not self.paused then
    result, self.request_message, self.request_code = core.ask(self.dir, method,
      select(2, assert(core.encode(params))),
      is_brief and REFUSAL_US or STATUS_US)
  end
  return result
end

--- Updates the member's known role, term and state from one of its trace
--- records.
---@param record table see chaos/records.lua
function Process:observe(record)
  local text = record.text
  local role = text:match("^raft%.role .- to=([%w_]+)")
  if role then
    self.role = role
  elseif text:find("^chaos%.open") then
    self.state = "up"
  elseif text:find("^chaos%.ended") then
    self.code, self.detail = text:match("^chaos%.ended code=(%S+) (.*)$")
    if self.has_lied and (self.code == "corrupt" or self.code == "rolled_back")
    then
      self.is_lost = true
    end
  end
  if self.has_forgotten and (role == "leader" or role == "candidate"
     or text:find "^raft%.vote " or text:find "^raft%..* leader=[1-9]") then
    self.has_returned = true
  end
  self.term = math.max(self.term, record.term)
end

--- Returns the end of the member's trace output, for error messages.
---@return string
function Process:last_lines()
  local file = io.open(self.log, "rb")
  if not file then
    return ""
  end
  file:seek("set", math.max(file:seek("end") - 2000, 0))
  local text = file:read("*a")
  file:close()
  return text
end

--- Ends the run with the result "not applicable".
---@param text string what is missing
function chaos_process.not_applicable(text)
  error({ not_applicable = (user_line.place() or "") .. text }, 0)
end

return chaos_process
