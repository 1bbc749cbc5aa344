-- SPDX-License-Identifier: MIT
--
-- child.lua - runs a program in any language: one child process per member,
-- which speaks Maelstrom's JSON lines (docs/reference/other-languages.md).
--
-- In turns, each input is followed by a wait for the child's "done". In real
-- time nothing waits, and child/real_time.lua collects the outputs.
--
-- The first run of a program in turns gives each child a twin, which gets the
-- same inputs. If their outputs differ, the program depends on more than its
-- inputs, and no run could be repeated.

local clients = require "raft.internal.harness.program.child.clients"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local ordered = require "raft.ordered"
local outputs = require "raft.internal.harness.program.child.outputs"
local pipe = require "raft.internal.harness.program.child.pipe"
local prints = require "raft.internal.support.user_code.prints"
local quantity = require "raft.internal.support.quantity"
local shorten = require "raft.internal.support.shorten"

---@class Child: ProgramCode
---@field process ProgramProcess
---@field setup ProgramSetup
---@field clients ChildClients
---@field names string[] of the members, by id
---@field ids table<any, integer> of the members, by name
---@field give fun(object: string) gives the child an input
---@field pipe ChildPipe
---@field twin ChildPipe?
---@field has_begun boolean? whether it has answered init
---@field has_turns boolean? whether it knows luaraft's extension
---@field takes_commands boolean? false: it knows only the requests of lin-kv
---@field is_in_turn boolean?

local TIMEOUT = "10s"
local TURN_LINES = 100000 -- more lines in one turn are an endless loop

-- ---- turns ------------------------------------------------------------------

local function next_line(self, from, deadline)
  local line = from:await(deadline)
  if not line then
    from:fail_silent((self.has_begun and 'ended its turn with "done"'
      or 'answered "init"') .. (from.parts[1]
        and "; its last line has no newline: " .. pipe.quote(from.parts[1])
        or ". Does it loop, wait, or not flush its stdout?"))
  end
  return line --[[@as string]]
end

-- Quotes two lines from shortly before their first difference.
local function contrast(left, right)
  local at = 1
  while left:byte(at) == right:byte(at) do
    at = at + 1
    if at % 65536 == 0 then
      core.sim_watch_step()
    end
  end
  local same = shorten.keep_last(left:sub(1, at - 1), 80)
  return pipe.quote(same .. left:sub(at)), pipe.quote(same .. right:sub(at))
end

local function compare(self, line, deadline)
  local other = next_line(self, self.twin, deadline)
  if other ~= line then
    self.pipe:fail(("reads a real clock, or uses threads or chance of its own:"
      .. " with equal inputs, one process wrote %s and another %s"):format(
      contrast(line, other)), true, "determinism")
  end
end

-- Carries out the child's lines until is_over(self).
local function follow(self, is_over)
  local deadline = core.now() + self.pipe.command.timeout_us
  for _ = 1, TURN_LINES do
    if is_over(self) then
      return
    end
    local line = next_line(self, self.pipe, deadline)
    outputs.perform(self, line)
    if self.twin then
      compare(self, line, deadline)
    end
  end
  self.pipe:fail(("wrote more than %d lines in one turn: a loop without end?")
    :format(TURN_LINES), true)
end

local function has_begun(self)
  return self.has_begun
end

local function is_done(self)
  return not self.is_in_turn
end

local function end_turn(self)
  follow(self, is_done)
  local late = self.pipe:take()
  if late then
    self.pipe:fail('wrote a line after "done": ' .. pipe.quote(late))
  end
  prints.pass_on(self.pipe:take_stderr())
end

-- Writes a JSON object to the child, with the member's clock as its last field.
-- A forwarded message may have such a field already; the last one counts.
-- A plain child gets just the fields that Maelstrom sends: "id", and no clock.
local function write(self, object)
  local last
  if self.setup.program.plain then
    self.clients.lines = (self.clients.lines or 0) + 1
    last = (',"id":%d}\n'):format(self.clients.lines)
  else
    last = (',"now":%.0f}\n'):format(self.process.now)
  end
  local line = object:match "^(.*)}" .. last
  self.is_in_turn = true
  self.pipe:write(line)
  if self.twin then
    self.twin:write(line)
  end
end

local function give(self, object)
  write(self, object)
  if not self.setup.real_time then
    end_turn(self)
  end
end

-- ---- inputs -----------------------------------------------------------------

local function init_of(self, stored)
  local name, pairs_stored = self.names[self.process.id], {}
  if self.setup.program.plain then
    return json.encode { src = "c0", dest = name, body = { type = "init",
      msg_id = 1, node_id = name, node_ids = self.names } }
  end
  for key, value in ordered.pairs(stored) do
    pairs_stored[#pairs_stored + 1] = json.encode { key, value }
    core.sim_watch_step()
  end
  local options = self.setup.options or {}
  return ('{"src":"c0","dest":"%s","body":{"type":"init","msg_id":1,'
    .. '"node_id":"%s","node_ids":%s},"seed":%.0f,"stored":[%s],'
    .. '"options":%s}'):format(name, name, json.encode(self.names),
    self.process:random(2 ^ 31 - 1), table.concat(pairs_stored, ","),
    next(options) == nil and "{}" or json.encode(options))
end

local function begin(self, command, stored, has_twin)
  self.pipe = pipe.start(command, self.process.id)
  self.twin = has_twin and pipe.start(command, self.process.id) or nil
  write(self, init_of(self, stored))
  follow(self, has_begun)
  if self.setup.real_time then
    return
  elseif not self.has_turns then
    self.pipe:fail('answered "init" without "turns": true. A program for'
      .. " Maelstrom runs in real time: use luaraft chaos", true)
  end
  end_turn(self)
end

local function new_child(setup, process, callers, names, ids)
  local self = { setup = setup, process = process, clients = callers,
    names = names, ids = ids }
  function self.message(_, message)
    if message[outputs.CLIENT] then
      outputs.answer(self, message[outputs.CLIENT], message)
    else
      give(self, message[outputs.LINE])
    end
  end
  function self.request(request)
    give(self, callers:ask(self, request)
      or self.pipe:fail(("takes a body with a type, such as { type ="
        .. ' "echo" }, or the commands get, set and cas, but got %s'):format(
        pipe.quote(json.encode(request.command))), true))
  end
  function self.timer(name)
    give(self, ('{"src":"sim","dest":"%s","body":{"type":"timer","name":%s}}')
      :format(names[process.id], json.encode(name)))
  end
  function self.give(object)
    give(self, object)
  end
  function self.close()
    for _, one in pairs { self.pipe, self.twin } do
      one:close()
    end
  end
  return self
end

-- ---- the module -------------------------------------------------------------

local HERE = input.here()

-- Makes Python find the module luaraft, order its sets equally in each process,
-- and write what is printed at once.
local function environment()
  local own = (HERE:find "^/" and "" or (os.getenv "PWD" or ".") .. "/") .. HERE
  local path = os.getenv "PYTHONPATH"
  return { "PYTHONHASHSEED=0", "PYTHONUNBUFFERED=1",
    "PYTHONPATH=" .. (path and path .. ":" or "") .. own .. "python" }
end

local function command_of(setup)
  local command = { has_pipes = true, environment = environment(),
    dir = setup.dir ~= "" and setup.dir or nil,
    timeout_us = quantity.duration(setup.program.timeout or TIMEOUT) }
  for i, word in ipairs(setup.program) do
    command[i] = word
  end
  return command
end

local has_run = setmetatable({}, { __mode = "k" }) -- the set of programs

local child = {}

--- Prepares a program that is a list of a command and its arguments.
---@type ProgramKind
function child.open(setup)
  local command, callers = command_of(setup), clients.new()
  local names, ids = {}, {}
  for id = 1, setup.count do
    names[id] = ("n%d"):format(id - 1 + (setup.program.names_from or 1))
    ids[names[id]] = id
  end
  local has_twins = not setup.real_time and not has_run[setup.program]
  return function(process, stored)
    local self = new_child(setup, process, callers, names, ids)
    has_run[setup.program] = has_run[setup.program] or has_twins
    local ok, problem = pcall(begin, self, command, stored, has_twins)
    if not ok then
      self.close()
      error(problem, 0)
    end
    return self
  end
end

return child
