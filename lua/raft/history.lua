-- SPDX-License-Identifier: MIT
--
-- history.lua - a record of what clients did and saw, which can be checked for
-- linearizability. As in Jepsen, a client is called a process, and 'f' is the
-- name of an operation.
--
--   local h = history.new { model = "kv" }
--   local op = h:invoke(1, "put", "x", "a", 1000)      -- process 1, at 1 ms
--   h:ok(op, nil, 2500)                                -- or h:fail, h:info
--   h:check().verdict                                  -- "linearizable"
--
-- Events are ordered by the sequence in which they are added. Timestamps are
-- only for display, except that they are needed to check the maximum age of
-- stale reads (history:allow_age).
--
-- Each event is a table, which is stored as one line in a JSON Lines file:
--
--   { process = 1, type = "invoke", f = "put", key = "x", value = "a",
--     time = 1000 }
--
-- After "invoke" an operation has at most one further event: "ok" (it took
-- effect, and 'value' is what was seen), "fail" (it had no effect) or "info"
-- (unknown: it may take effect at any later time, or never). An operation
-- with none of these three events counts as "info".

local option_schema = require "raft.internal.support.options"
local messages = require "raft.internal.support.messages"

---@class History
---@field model string|table|nil
---@field operations table[] the operations, indexed by their number
---@field list table[] the events, in order
---@field running table<any, integer> maps each process to the number of its
--- unfinished operation
---@field initial any the initial state
---@field isolation string? the level that its transactions should keep
---@field known table? the built-in model, if one is used; history:invoke checks
--- operation names against it
---@field is_cut_short boolean? Ctrl-C has ended its run
---@field odd_verdict string? not public: see checkers.read_verdict
---@field no_model string? if read from a file: why no model fits its operations
---@field notes string[]? if read from a file: warnings for the user
---@field was_sorted boolean? not public: the reader has sorted the events
---@field has_two_orders boolean? not public: the events have the order of the
--- file, and their times give a slightly different one
---@field chains integer[]? not public: see checker/ties.lua
---@field add_events function? not public: see checker/reordered.lua
---@field is_coarse boolean? not public: see checker/ties.lua
---@field ignored string[]? if read from a file: names of unknown fields
local History = {}
History.__index = History

---@class raft.history
local history = { History = History }

local GENERATION = 100 -- exceeds the number of clients, so numbers stay unique

--- Not public. An operation with an unknown outcome stays open, and a process
--- has one operation at a time. So its client goes on under this new number.
---@param process integer
---@return integer
function history.next_process(process)
  return process + GENERATION
end

--- Not public. Returns the first process number of the same client.
---@param process integer
---@return integer
function history.client_of(process)
  return process % GENERATION
end

---@class HistoryOptions
---@field model string|table|nil the [model](docs/reference/histories.md#models)
--- that history:check uses
---@field initial any? the initial state; default: the model's initial state

local SCHEMA = {
  model = { "any" },
  initial = { "any" },
}

--- Creates an empty history.
---@param options HistoryOptions?
---@return History
function history.new(options)
  local o = option_schema.check("history.new", options, SCHEMA)
  return setmetatable({
    known = o.model and require("raft.check").known(o.model) or nil,
    model = o.model, initial = o.initial, list = {}, operations = {},
    running = {},
  }, History)
end

-- ---- recording ------------------------------------------------------------

local function check_time(where, time, level)
  if time ~= nil and (type(time) ~= "number" or time < 0) then
    error(where .. ": expected a time in microseconds, got "
      .. messages.describe(time), level + 1)
  end
end

-- Records the invocation of an operation. Takes ownership of 'event' and fills
-- in its missing fields.
local function begin(self, process, event, line)
  local number, call = #self.operations + 1, #self.list + 1
  event.process, event.type, event.operation = process, "invoke", number
  self.list[call] = event
  -- Even the nil fields are listed, so that Lua reserves space for them and
  -- need not resize the table later.
  self.operations[number] = {
    number = number, process = process, f = event.f, key = event.key,
    input = event.value, call = call, call_time = event.time, line = line,
    finish = nil, outcome = nil, output = nil, end_time = nil, reason = nil,
    age = event.age,
  }
  self.has_ages = self.has_ages or event.age ~= nil
  self.running[process] = number
  return number
end

-- Records the completion of an operation. Takes ownership of 'event' and fills
-- in its missing fields.
local function conclude(self, operation, event)
  local finish = #self.list + 1
  event.process, event.f, event.key = operation.process, operation.f,
    operation.key
  event.operation = operation.number
  if event.type ~= "ok" then
    event.value = nil
  end
  self.list[finish] = event
  operation.outcome, operation.output = event.type, event.value
  operation.end_time, operation.reason = event.time, event.reason
  operation.finish, operation.member = finish, event.member
  self.running[operation.process] = nil
end

-- Unlike the methods below, these two functions do not validate an event. Their
-- caller must validate it.
history.begin, history.conclude = begin, conclude

--- Records the invocation of an operation.
---@param process integer|string the client, which runs one operation at a time
---@param f string the name of the operation in the model, such as "put"
---@param key any? the key that the operation accesses, or nil if the model has
--- no keys
---@param value any? the argument of the operation
---@param time_us integer?
---@return integer number identifies the operation, from 1
function History:invoke(process, f, key, value, time_us)
  if type(process) ~= "number" and type(process) ~= "string" then
    error("history:invoke: expected a process, a number or a string, got "
      .. messages.describe(process), 2)
  elseif type(f) ~= "string" then
    error("history:invoke: expected an operation, a string, got "
      .. messages.describe(f), 2)
  elseif self.known and not self.known.words[f] then
    error("history:invoke: "
      .. require("raft.internal.checker.parts").unknown_word(self.known, f), 2)
  elseif self.running[process] then
    error(("history:invoke: expected process %s to be idle, got an operation"
      .. " that has not ended: %s"):format(tostring(process),
      self.operations[self.running[process]].f), 2)
  end
  check_time("history:invoke", time_us, 2)
  return begin(self, process, { f = f, key = key, value = value,
                                time = time_us })
end

-- Records the completion of an operation. 'what' is the completing event, whose
-- 'type' is "ok", "fail" (it had no effect) or "info" (its outcome is unknown).
local function finish(self, number, time_us, what)
  local where = "history:" .. what.type
  local operation = self.operations[number]
  if not operation then
    error(where .. ": expected the number of an operation, got "
      .. messages.describe(number), 3)
  elseif operation.outcome then
    error(("%s: expected an operation that has not ended, got %d, which ended"
      .. " with %s"):format(where, number, operation.outcome), 3)
  end
  check_time(where, time_us, 3)
  what.time = time_us
  conclude(self, operation, what)
end

--- Allows a stale read to see old data. The read is correct if its result was
--- current at some point within 'age_us' before the call. If you call this
--- method, all events in the history need timestamps.
---@param number integer
---@param age_us integer
function History:allow_age(number, age_us)
  local operation = self.operations[number]
  if not operation then
    error("history:allow_age: expected the number of an operation, got "
      .. messages.describe(number), 2)
  elseif type(age_us) ~= "number" or age_us < 0 then
    error("history:allow_age: expected a time in microseconds, got "
      .. messages.describe(age_us), 2)
  elseif not operation.call_time then
    error(("history:allow_age: expected an operation that has a time, got %d"
      .. " without one"):format(number), 2)
  end
  operation.age, self.list[operation.call].age = age_us, age_us
  self.has_ages = true
end

--- Ends an operation that took effect.
---@param number integer
---@param value any? the result of the operation, which may be nil
---@param time_us integer?
---@param member integer? the member that has answered
function History:ok(number, value, time_us, member)
  finish(self, number, time_us, { type = "ok", value = value, member = member })
end

--- Ends an operation that had no effect.
---@param number integer
---@param time_us integer?
---@param reason string?
function History:fail(number, time_us, reason)
  finish(self, number, time_us, { type = "fail", reason = reason })
end

--- Ends an operation whose outcome is unknown. The same process id may be used
--- for further operations, but Jepsen's convention is to switch to a new id.
---@param number integer
---@param time_us integer?
---@param reason string?
function History:info(number, time_us, reason)
  finish(self, number, time_us, { type = "info", reason = reason })
end

--- Returns all events in order. An event looks like { process = 1, type =
--- "invoke", f = "put", key = "x", value = "a" }. It may have a 'time', and its
--- 'operation' is the number of its operation.
---@return table[]
function History:events()
  return self.list
end

--- Returns the number of operations.
---@return integer
function History:count()
  return #self.operations
end

--- Returns how many bytes the history occupies outside the Lua heap. This is 0
--- except for a history read from a file.
---@param _ History not public
---@return integer
function History.bytes(_)
  return 0
end

--- Iterates over all operations. For a history read from a file, an operation's
--- table may lack timestamps and the fields 'call' and 'finish', and the next
--- iteration overwrites that table.
---@return fun(): (integer?, table?) next yields a number and its operation
function History:each()
  local number = 0
  return function ()
    number = number + 1
    if self.operations[number] then
      return number, self.operations[number]
    end
  end
end

--- Returns an operation, with its 'number', 'process', name ('f'), 'key',
--- 'input' and 'output'. 'outcome' is "ok", "fail" (it had no effect), "info"
--- (it may or may not have taken effect), or nil if the operation has
--- not ended. 'call' and 'finish' are the indexes of its invocation and
--- completion in history:events(). If the operation was read from a file,
--- 'line' is its line number in that file. 'member' has answered it, if known.
---@param number integer
---@return table
function History:operation(number)
  return self.operations[number]
end

-- ---- checking, reading, writing -------------------------------------------

--- Checks whether the history is linearizable.
---@param options CheckOptions?
---@return CheckResult
function History:check(options)
  local result = require("raft.check").run(self, options, 2)
  return result -- a tail call would make errors point to the wrong caller
end

---@class HistoryReadOptions
---@field bytes integer? the most memory that the history may use
---@field progress fun(bytes_read: integer)? called while the file is read
---@field order "time"|"file"|nil what
--- [orders the events](docs/reference/histories.md#the-order-of-events)

--- Reads a history from a file: JSON, EDN, or a Jepsen log.
---@param path string the file, or "-" for the standard input
---@param options HistoryReadOptions?
---@return History? history
---@return string? message "FILE:LINE: expected …, got …"
---@return string? code "malformed", "io" or "too_large"
function history.read(path, options)
  return require("raft.internal.checker.history.file").read(path, options)
end

--- Writes the history to a file.
---@param path string the file
---@param form string? "jsonl" or "edn"; default: "jsonl"
---@param bands table[]? the faults of the run, from raft.nemesis.bands. As in
--- Jepsen, they are written as events of a process named "nemesis".
---@return true? ok
---@return string? message
---@return string? code "io"
function History:write(path, form, bands)
  return require("raft.internal.checker.history.file").write(self, path,
    form or "jsonl", bands)
end

return history
