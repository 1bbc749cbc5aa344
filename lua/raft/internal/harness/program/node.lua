-- SPDX-License-Identifier: MIT
--
-- node.lua - runs a program that is written in Lua, and defines the object
-- 'node' that the program receives.
--
-- The file runs anew at each start of a member, with fresh globals, so that
-- nothing but the disk survives a crash.

local core = require "raft.core"
local guard = require "raft.machine.guard"
local label = require "raft.internal.harness.program.label"
local messages = require "raft.internal.support.messages"
local quantity = require "raft.internal.support.quantity"
local services = require "raft.internal.harness.program.services"
local source_file = require "raft.internal.support.user_code.source"
local user_line = require "raft.internal.support.user_code.user_line"

---@class ProgramNode
---@field id integer this member, from 1
---@field peers integer[] all other members
---@field options table a copy of the scenario's program_options
---@field stored table what node:store wrote before this start, by key
---@field state table what invariants and reports see
local Node = {}

-- The largest message, stored value or result, in bytes.
local BYTES_MAX = 16 * 2 ^ 20

-- The key under which a node keeps what is not for the program: its 'process',
-- the 'setup', the functions of 'handlers' and 'timers', and parsed 'times'.
local OWN = {}

local function expected(verb, what, value)
  user_line.raise(("node:%s: %s"):format(verb,
    select(2, messages.expected(what, value))))
end

---@return any own
local function own_of(node, verb)
  local context = type(node) == "table" and rawget(node, OWN)
  return context
    or user_line.raise(("node.%s: expected a colon, node:%s(…), got a"
    .. " dot"):format(verb, verb))
end

local function encode(verb, value)
  local ok, bytes = core.encode(value)
  if not ok then
    user_line.raise(("node:%s: %s"):format(verb, bytes))
  elseif #bytes > BYTES_MAX then
    user_line.raise(("node:%s: expected at most 16 MiB, got %d bytes"):format(
      verb, #bytes))
  end
  return bytes
end

local function check_member(context, verb, id)
  if type(id) ~= "number" or id % 1 ~= 0 or id < 1
     or id > context.setup.count then
    expected(verb, "a member, 1 to " .. context.setup.count, id)
  end
end

local function check_name(verb, what, name)
  if type(name) ~= "string" and (type(name) ~= "number" or name ~= name) then
    expected(verb, "a string or number as " .. what, name)
  end
end

local function check_open(context, verb, request)
  if not context.process:is_open(request) then
    expected(verb, "a request that this process received and has not answered"
      .. " (the table itself, not a copy)", request)
  end
end

local function microseconds(context, time)
  local us = context.times[time] or quantity.duration(time)
    or expected("after", 'a time such as "50ms" or { "1s", "2s" }', time)
  context.times[time] = us
  return us
end

-- ---- verbs ------------------------------------------------------------------

--- Sets the handler for messages of a type. The type "request" stands for the
--- requests of clients.
---@param kind string
---@param fn fun(message: table, from: integer)|fun(request: ProgramRequest)
function Node:on(kind, fn)
  local context = own_of(self, "on")
  if type(kind) ~= "string" then
    expected("on", "the type of a message", kind)
  elseif type(fn) ~= "function" then
    expected("on", "a function", fn)
  end
  context.handlers[kind] = fn
end

--- Sends a copy of a message. It may be lost, late or duplicated.
---@param to integer
---@param message { type: string }
function Node:send(to, message)
  local context = own_of(self, "send")
  check_member(context, "send", to)
  if type(message) ~= "table" then
    expected("send", "a table as the message", message)
  elseif type(message.type) ~= "string" or message.type == "request" then
    expected("send", 'a string other than "request" as message.type',
      message.type)
  end
  context.process:send(to, encode("send", message),
    context.setup.is_watched and label.of(message) or message.type)
end

--- Sends a request to one of Maelstrom's services. Only the end of this
--- process can lose the request or its answer.
---@param service "lin-kv"|"seq-kv"|"lww-kv"|"lin-tso"
---@param body { type: string }
---@param fn fun(answer: table)
function Node:call(service, body, fn)
  local context = own_of(self, "call")
  if not services.NAMES[service] then
    expected("call", "lin-kv, seq-kv, lww-kv or lin-tso", service)
  elseif type(body) ~= "table" or type(body.type) ~= "string" then
    expected("call", "a table with a type as the request", body)
  elseif type(fn) ~= "function" then
    expected("call", "a function", fn)
  end
  services.call(context.process, service,
    select(2, core.decode(encode("call", body))), fn)
end

--- Sets the timer of that name, in place of an earlier one.
---@param name string|number
---@param time string|string[] "50ms"; or { "1s", "2s" }: a random time between
---@param fn function is called once
function Node:after(name, time, fn)
  local context = own_of(self, "after")
  local us
  check_name("after", "the timer's name", name)
  if type(time) == "table" then
    local least, most = microseconds(context, time[1]),
      microseconds(context, time[2])
    if least > most then
      user_line.raise(("node:after: expected the shorter time first, got %s"
        .. " before %s"):format(time[1], time[2]))
    end
    us = least - 1 + context.process:random(most - least + 1)
  else
    us = microseconds(context, time)
  end
  if type(fn) ~= "function" then
    expected("after", "a function", fn)
  end
  context.timers[name] = fn
  context.process:set_timer(name, us)
end

--- Ends the timer of that name, if there is one.
---@param name string|number
function Node:cancel(name)
  local context = own_of(self, "cancel")
  check_name("cancel", "the timer's name", name)
  context.timers[name] = nil
  context.process:set_timer(name, nil)
end

--- Writes a copy of a value to the disk. It is durable after node:sync.
---@param key string|number
---@param value any nil removes the key
function Node:store(key, value)
  local context = own_of(self, "store")
  check_name("store", "the key", key)
  context.process:store(key, encode("store", { key, value }))
end

--- Acts like a blocking fsync: later outputs, and all inputs, wait until the
--- earlier writes are durable. It costs nothing if there are none.
function Node:sync()
  own_of(self, "sync").process:sync()
end

--- Answers a client, in the turn of its request or in a later one.
---@param request ProgramRequest
---@param result any
function Node:reply(request, result)
  local context = own_of(self, "reply")
  check_open(context, "reply", request)
  context.process:reply(request, encode("reply", result))
end

--- Promises a client that its request had no effect and never will.
---@param request ProgramRequest
---@param leader integer? the member to try next; default: any other
function Node:refuse(request, leader)
  local context = own_of(self, "refuse")
  check_open(context, "refuse", request)
  if leader then
    check_member(context, "refuse", leader)
  end
  context.process:refuse(request, leader or nil)
end

--- Answers a client with one of Maelstrom's errors. The code says whether the
--- request may have had an effect.
---@param request ProgramRequest
---@param code integer
---@param text string?
function Node:fail(request, code, text)
  local context = own_of(self, "fail")
  check_open(context, "fail", request)
  if type(code) ~= "number" or code % 1 ~= 0 then
    expected("fail", "an integer as the code", code)
  elseif text ~= nil and type(text) ~= "string" then
    expected("fail", "a string as the text", text)
  end
  context.process:fail(request, { type = "error", code = code, text = text })
end

--- Returns the member's monotonic clock, which may drift, in microseconds.
---@return integer
function Node:now()
  return own_of(self, "now").process.now
end

--- Returns a number from 1 to n that depends on the seed.
---@param n integer
---@return integer
function Node:random(n)
  local context = own_of(self, "random")
  if type(n) ~= "number" or n % 1 ~= 0 or n < 1 or n > 2 ^ 52 then
    expected("random", "an integer from 1", n)
  end
  return context.process:random(n)
end

--- Adds a record to the trace of the run.
---@param text string
function Node:log(text)
  local context = own_of(self, "log")
  if type(text) ~= "string" then
    expected("log", "a string", text)
  end
  context.process:log(text)
end

-- ---- loading ----------------------------------------------------------------

-- What a program must use in place of functions that depend on more than the
-- seed.
local INSTEAD = { ["math.random"] = "node:random(n)",
  ["os.time"] = "node:now()", ["os.clock"] = "node:now()",
  ["os.date"] = "node:now()", ["os.getenv"] = "node.options",
  ["io.open"] = "node:store(key, value)" }

local setfenv = rawget(_G, "setfenv")

-- Returns a function that makes a fresh instance of a file's main function.
local function compile(path, environment)
  local source, message = source_file.read(path)
  local chunk
  if source then
    chunk, message = guard.compile(source, "@" .. path, {})
  end
  if not chunk then
    error(source and message or "cannot open the program " .. message, 0)
  end
  local dumped = string.dump(chunk) -- loads much faster than the source
  return function()
    local env = environment(path:match "^.*/" or "./", INSTEAD)
    if setfenv then
      return setfenv(rawget(_G, "loadstring")(dumped), env)
    end
    return load(dumped, "@" .. path, "b", env)
  end
end

local function handler_of(context, kind)
  return context.handlers[kind] or error(('expected a handler node:on("%s", …),'
    .. " got none"):format(kind), 0)
end

local function code_of(context)
  return {
    message = function(from, message)
      handler_of(context, message.type)(message, from)
    end,
    request = function(request)
      handler_of(context, "request")(request)
    end,
    timer = function(name)
      local fn = context.timers[name]
      context.timers[name] = nil
      fn()
    end,
  }
end

local strict = user_line.strict("node", Node)

local META = { __index = function(_, key)
  return Node[key] or strict(nil, key)
end }

local program_node = {}

--- Prepares a program in Lua. Raises an error if its file cannot be compiled.
---@type ProgramKind
function program_node.open(setup)
  local program = setup.program
  local instance = type(program) == "string" and compile(
    (program:find "^/" and "" or setup.dir) .. program, setup.environment)
  local _, options = core.encode(setup.options or {})
  return function(process, stored)
    local context = { process = process, setup = setup, handlers = {},
      timers = {}, times = {} }
    local node = { [OWN] = context, id = process.id, peers = {},
      stored = stored,
      options = select(2, core.decode(options)), state = process.state }
    for id = 1, setup.count do
      node.peers[#node.peers + 1] = id ~= process.id and id or nil
    end
    local main = instance and instance() or program
    main(setmetatable(node, META))
    if node.state ~= process.state then
      error("expected the program to set fields of node.state, but it has"
        .. " replaced the table", 0)
    end
    return code_of(context)
  end
end

return program_node
