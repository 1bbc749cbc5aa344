-- SPDX-License-Identifier: MIT
--
-- connection.lua - the connection on which a driver's functions talk to one
-- member, as straight-line code.
--
-- Such a function runs as a *task*, in a coroutine that yields whenever it must
-- wait. A task that cannot go on yields its outcome and is never resumed. It
-- raises no error for that, because Lua 5.1 cannot yield inside pcall.
--
-- Drivers call the methods. The cluster calls the functions of the module.

local core = require "raft.core"
local messages = require "raft.internal.support.messages"
local wire = require "raft.internal.chaos.external.wire"

---@class DriverConnection
---@field place DriverPlace
---@field state table belongs to the driver; empty on each new connection
---@field port integer
---@field input string what has arrived; bytes before 'at' have been read
---@field at integer
---@field wire any? a Wire, or what an old driver's function 'connect' made
---@field is_foreign boolean? the wire is not a Wire
---@field is_greeted boolean? the handshake is done
---@field is_spent boolean? the member takes no more requests on this wire
---@field client integer? the number of the client that owns it
---@field handshake fun(conn: DriverConnection)?
---@field task DriverTask?
---@field due number? when connection.poll begins the next attempt
local Connection = {}
Connection.__index = Connection

---@class DriverTask
---@field thread thread
---@field began number
---@field owned table[] connections and processes that end with the task
---@field has_sent boolean? its request may have reached the member
---@field is_starting boolean? it waits for a client program to start
---@field fd integer? the descriptor for which it waits

local connection = {}

connection.NO_ANSWER = "no answer in time" -- from connection.poll

local OPENING_US = 1500 * 1000 -- lets TCP repeat a lost SYN once
local UNREAD_MAX = 64 * 1024 * 1024 -- bytes

local function stop(outcome, text)
  coroutine.yield(outcome, text)
end

local function wait(self, fd)
  self.task.fd = fd
  coroutine.yield()
end

connection.wait = wait -- in a task: lets the run go on, and wakes for 'fd'

local function misuse(method, what, value)
  error(("conn:%s: %s"):format(method,
    select(2, messages.expected(what, value))), 3)
end

--- Creates a connection. It is opened when a task first needs it.
---@param place DriverPlace|table
---@param handshake function?
---@return DriverConnection
function connection.new(place, handshake)
  return setmetatable({ place = place, port = place.port, state = {},
    handshake = handshake, input = "", at = 1 }, Connection)
end

--- In a task: opens the connection unless it is open.
---@param self DriverConnection
function connection.open(self)
  if self.wire then
    return
  end
  local ends, is_open = core.now() + OPENING_US, nil
  local message
  self.wire, message = wire.open(self.place.host, self.port)
  while self.wire and not is_open do
    is_open, message = self.wire:is_open()
    if is_open == nil or not is_open and core.now() > ends then
      break
    elseif not is_open then
      wait(self, nil)
    end
  end
  if not is_open then
    stop("ended", ("cannot connect to port %d: %s"):format(self.port,
      message or "timeout"))
  end
end

local function check_size(unread)
  if unread > UNREAD_MAX then
    stop("failed", "expected an answer of at most 64 MiB")
  end
end

-- Waits for more bytes. Returns nil at the end of the connection.
local function receive(self)
  connection.open(self)
  while true do
    wait(self, self.wire.fd)
    if not self.is_foreign and self.wire.out ~= "" then
      self.wire:send ""
    end
    local bytes = self.wire:receive()
    if bytes ~= "" then
      return bytes
    end
  end
end

-- Receives until is_enough(size, bytes) accepts the size of the unread input
-- and its newest bytes. Without that function, receives to the connection's
-- end. The parts are joined once, so that the time is linear.
local function fill(self, is_enough)
  local parts = { self.input:sub(self.at) }
  local size = #parts[1]
  repeat
    local bytes = receive(self)
    if not bytes and is_enough then
      stop("ended", "the connection ended")
    end
    parts[#parts + 1] = bytes
    size = size + #(bytes or "")
    check_size(size)
  until not bytes or is_enough and is_enough(size, bytes)
  self.input, self.at = table.concat(parts), 1
end

--- In a task: waits for more bytes, and returns all that are unread.
---@param self DriverConnection
---@return string
function connection.more(self)
  fill(self, function() return true end)
  -- The caller parses all bytes again, so it gets all that the kernel has.
  local parts, size = { self.input }, #self.input
  while not self.is_foreign and parts[#parts] ~= "" do
    table.insert(parts, self.wire:receive() or "")
    size = size + #parts[#parts]
    check_size(size)
  end
  self.input = table.concat(parts)
  return self.input
end

--- Notes that the member has announced the end of the connection. If the task
--- sends more, it does so on a new one, with the same state and no handshake.
---@param self DriverConnection
function connection.spend(self)
  self.is_spent = true
end

local function close_wire(self)
  if self.wire then
    self.wire:close()
  end
  self.wire, self.is_foreign, self.is_spent = nil, nil, nil
  self.input, self.at = "", 1
end

-- ---- methods for drivers ---------------------------------------------------

--- Sends bytes.
---@param bytes string
function Connection:send(bytes)
  if type(bytes) ~= "string" then
    misuse("send", "a string", bytes)
  elseif self.is_spent then
    close_wire(self)
  end
  connection.open(self)
  self.task.has_sent = true
  if not self.wire:send(bytes) then
    stop("ended", "the connection ended")
  end
end

--- Returns the next 'count' bytes.
---@param count integer
---@return string
function Connection:read(count)
  if type(count) ~= "number" or count < 0 or count % 1 ~= 0 then
    misuse("read", "a number of bytes", count)
  end
  if #self.input - self.at + 1 < count then
    fill(self, function(size) return size >= count end)
  end
  self.at = self.at + count
  return self.input:sub(self.at - count, self.at - 1)
end

--- Returns the next line, without its "\n" or "\r\n".
---@return string
function Connection:line()
  if not self.input:find("\n", self.at, true) then
    fill(self, function(_, bytes) return bytes:find("\n", 1, true) end)
  end
  local line = self:read(self.input:find("\n", self.at, true) - self.at + 1)
  return line:sub(1, line:sub(-2) == "\r\n" and -3 or -2)
end

--- Returns all bytes up to the end of the connection.
---@return string
function Connection:read_all()
  fill(self)
  return self:read(#self.input - self.at + 1)
end

--- Returns another connection to the member, without a handshake. It is closed
--- when the driver's function returns.
---@param name string? one of the driver's 'ports'; default: that for clients
---@return DriverConnection
function Connection:open(name)
  local other = connection.new(self.place)
  other.task = self.task
  if name ~= nil then
    other.port = self.place.ports[name]
      or misuse("open", "a name in the driver's 'ports'", name)
  end
  table.insert(self.task.owned, { close = function()
    return other.wire and other.wire:close()
  end })
  return other
end

--- Runs a program, with the driver's environment and user.
---@param words (string|number)[]
---@return integer code its exit code; 128 plus the number of a signal
---@return string output
---@return string errors
function Connection:run(words)
  if type(words) ~= "table" or words[1] == nil then
    misuse("run", "a table of words", words)
  end
  local plan = self.place.wrap(words)
  plan.has_pipes = true
  local process, message = core.process_start(plan)
  if not process then
    error("conn:run: " .. message, 2)
  end
  table.insert(self.task.owned, process)
  self.task.has_sent = true
  local texts = { {}, {} }
  local how, code
  repeat
    wait(self, nil)
    how, code = process:ended(0)
    for stream, parts in ipairs(texts) do
      repeat
        local bytes = process:read(stream) or ""
        parts[#parts + 1] = bytes ~= "" and bytes or nil
      until bytes == "" or not how
    end
  until how
  return how == "exit" and code or 128 + code, table.concat(texts[1]),
    table.concat(texts[2])
end

--- Ends the task: the request has had no effect, and may be sent again.
---@param text any? the service's error
function Connection:refuse(text) -- luacheck: no self
  stop("refused", text)
end

--- Ends the task: the transaction has had no effect, and is not sent again.
---@param text any? the service's error
function Connection:rollback(text) -- luacheck: no self
  stop("rollback", text)
end

--- Ends the task: the request may have had an effect.
---@param text any? the service's error
function Connection:fail(text) -- luacheck: no self
  stop("failed", text)
end

--- Ends the run as not applicable: the driver does not have this command.
---@param command table
function Connection:unsupported(command)
  error({ not_applicable = ("the driver of %s has no %s"):format(
    self.place.service or "this service",
    tostring(type(command) == "table" and command[1] or command)) }, 0)
end

-- ---- tasks -----------------------------------------------------------------

local function end_task(self)
  for _, one in ipairs(self.task and self.task.owned or {}) do
    one:close()
  end
  self.task = nil
end

local function disconnect(self)
  close_wire(self)
  self.state, self.is_greeted = {}, nil
end

--- Abandons the task and closes the connection. The next task opens it again.
---@param self DriverConnection
function connection.close(self)
  end_task(self)
  disconnect(self)
end

-- A request on a connection that has ended while it was idle would have an
-- unknown outcome for no reason.
local function check_idle(self)
  local bytes = ""
  if self.wire and not self.is_foreign then
    bytes = self.wire:receive()
  end
  if bytes and not self.is_spent then
    self.input, self.at = self.input:sub(self.at) .. bytes, 1
    check_size(#self.input)
  else
    disconnect(self)
  end
end

--- Begins a task, which calls fn(connection, argument) after the handshake.
---@param self DriverConnection
---@param fn function
---@param argument any?
function connection.begin(self, fn, argument)
  self.task = { owned = {}, began = core.now(),
    thread = coroutine.create(function()
      check_idle(self)
      if self.handshake and not self.is_greeted then
        self.handshake(self)
        self.task.has_sent = false
      end
      self.is_greeted = true
      return "ok", (fn(self, argument))
    end) }
end

--- Returns whether the task may have had an effect. A handshake has none.
---@param self DriverConnection
---@return boolean
function connection.has_sent(self)
  return self.is_greeted and self.task and self.task.has_sent or false
end

--- Runs the task until it must wait. Every outcome but "ok" closes the
--- connection. An error in the driver is raised again.
---@param self DriverConnection
---@return "ok"|"refused"|"rollback"|"failed"|"ended"|"unreachable"|nil outcome
--- nil: none yet; "unreachable": the connection ended before anything was sent
---@return any result or the text of the failure
function connection.step(self)
  local ok, outcome, result = coroutine.resume(self.task.thread)
  if not ok then
    connection.close(self)
    error(outcome, 0)
  elseif outcome == "ok" then
    end_task(self)
  elseif outcome then
    if outcome == "ended" and not connection.has_sent(self) then
      outcome = "unreachable"
    elseif not self.is_greeted then
      outcome = "refused"
    end
    connection.close(self)
  end
  return outcome, result
end

--- Takes the next step of a task that is repeated, such as a check.
---@param self DriverConnection
---@param fn function
---@param pause_us number from the end of one attempt to the next
---@param limit_us number after which an attempt is abandoned
---@return string? outcome as from connection.step
---@return any result
function connection.poll(self, fn, pause_us, limit_us)
  if not self.task and core.now() < (self.due or 0) then
    return nil
  elseif not self.task then
    connection.begin(self, fn, self.place)
  end
  local outcome, result = connection.step(self)
  if not outcome and core.now() - self.task.began > limit_us then
    connection.close(self)
    outcome, result = "ended", connection.NO_ANSWER
  end
  self.due = core.now() + pause_us
  return outcome, result
end

return connection
