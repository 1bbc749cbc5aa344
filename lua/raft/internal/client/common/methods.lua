-- SPDX-License-Identifier: MIT
--
-- methods.lua - checks the arguments that a program gives to a client.

local address = require("raft.internal.support.address")
local keys = require("raft.internal.client.common.keys")
local messages = require("raft.internal.support.messages")
local options = require("raft.internal.support.options")

local methods = {}

---@class raft.client.Options
---@field [integer] string addresses of members: "host:port", or several with
--- commas. One host name may have the addresses of all members. The client then
--- tries the next if a member is silent or knows no leader; default: required
---@field timeout string? how long a call without its own timeout may take;
--- default "5s"
---@field poll raft.client.Poll? a function that waits for a descriptor, so that
--- calls suspend the coroutines of cqueues or luv. See
--- docs/clients/hosts.md#calls-from-coroutines.
---@field retry string? the pause before the first retry. Later pauses are
--- longer; default "10ms"
---@field session boolean? commands are applied exactly once. With false, the
--- client repeats a command with an unknown outcome only if that command has a
--- 'key'; default true
---@field tls string? a directory of certificates, or one certificate in it. See
--- docs/secure.md#the-tls-directory.

methods.CLIENT = {
  is_embedded = { "boolean", inner = true }, -- see node/client.lua
  own_cluster = { "string", inner = true },
  poll = { "function" },
  retry = { "duration", default = "10ms", min = 1 },
  session = { "boolean", default = true },
  timeout = { "duration", default = "5s", min = 1 },
  tls = { "path" },
}

--- If you repeat a call with the same 'key', give it 'wait' both times or
--- neither. A mixture fails with 'conflict'.
---@class raft.client.ProposeOptions
---@field timeout string? how long the command may take; default: the client's
---@field wait string? how long a command of a service may wait until it is
--- ready, see docs/services.md#commands-that-wait. The timeout counts on top.
---@field key string? an idempotency key in place of the session, so that
--- another process can repeat the call. With 'wait' it has at most 240 bytes.
--- See docs/clients.md#retry-after-outcomeunknown.
---@field index boolean? the third result gets a log index at or after the
--- command, for later stale reads. This costs two more requests; default false

local PROPOSE = {
  index = { "boolean" },
  key = { "string" },
  wait = { "duration" },
  timeout = { "duration", min = 1 },
}

---@class raft.client.QueryOptions
---@field timeout string? how long the query may take; default: the client's
---@field read raft.ReadKind? the [kind of read](docs/reference/reads.md):
--- "linear", "lease", "follower" or "stale"; default "linear"
---@field max_age string? with "stale": the state must not be older than this
---@field index integer? with "stale": the member must have applied the log up
--- to this index
---@field wait string? how long the query may wait, see
--- docs/reference/machines.md#waiting-queries. The timeout counts on top.

local QUERY = {
  read = { "one_of", words = { "linear", "lease", "follower", "stale" },
           default = "linear" },
  max_age = { "duration", min = 1 },
  index = { "whole", min = 1 },
  wait = { "duration" },
  timeout = { "duration", min = 1 },
}

---@class raft.client.StatusOptions
---@field timeout string? how long to wait; default: the client's
---@field state_hash boolean? adds a hash of the machine's state; default false

local STATUS = {
  state_hash = { "boolean" },
  timeout = { "duration", min = 1 },
}

---@class raft.client.Method
---@field name string
---@field where string prefix of error messages
---@field schema table
---@field defaults table the options that apply if the caller passes none
---@field last table? the latest options: 'given', 'count' and 'checked'. It is
--- replaced whole, since a host may preempt its reader or writer.

---@param name string
---@param schema table
---@return raft.client.Method
local function describe(name, schema)
  local defaults = options.check("raft.client", nil, schema)
  return { name = name, where = "client:" .. name, schema = schema,
    defaults = defaults }
end

---@type table<string, raft.client.Method>
methods.by_name = {}
for name, schema in pairs { propose = PROPOSE, query = QUERY,
                            status = STATUS } do
  methods.by_name[name] = describe(name, schema)
  methods.by_name["send_" .. name] = describe("send_" .. name, schema)
end

-- Returns whether 'opts' equals the options of the previous request made with
-- 'method'. Validated options are cached because validation takes longer than
-- sending a request, and options seldom change.
---@param cache table
---@param opts any
---@return boolean
local function is_repeated(cache, opts)
  if type(opts) ~= "table" or getmetatable(opts) then
    return false
  end
  local last, count = cache.options, 0
  for name, value in next, opts do
    if last[name] ~= value then
      return false
    end
    count = count + 1
  end
  return count == cache.count
end

--- Validates the options of a request. Invalid options raise an error that
-- points to the user's call of the client method, three stack levels up.
---@param method raft.client.Method
---@param opts any
---@param level integer? replaces that level
---@return table checked the validated options; they are cached, so the caller
--- must not change them
function methods.check_options(method, opts, level)
  local cache = method.last
  if cache and is_repeated(cache, opts) then
    return cache.checked
  end
  level = level or 3
  local checked = options.check(method.where, opts, method.schema, level)
  local bound = checked.max_age and "max_age" or checked.index and "index"
  local problem = checked.key and keys.problem(checked.key, checked.wait)
  if problem then
    error(method.where .. ": " .. problem, level + 1)
  elseif bound and checked.read and checked.read ~= "stale" then
    error(('%s: option %s: expected read = "stale" beside it, got "%s"')
      :format(method.where, bound, checked.read), level + 1)
  end
  if not getmetatable(opts) then
    local last, count = {}, 0
    for name, value in next, opts do
      last[name], count = value, count + 1
    end
    method.last = { options = last, count = count, checked = checked }
  end
  return checked
end

--- Raises an error unless 'self' is an instance of the class. This catches
-- method calls written with a dot instead of a colon.
---@param self any
---@param class table the metatable that 'self' must have
---@param name string name of the method
---@param noun string what the object is: "client"
---@param level integer? stack level at which the error is reported, as for
--- error(); default 2
function methods.check_self(self, class, name, noun, level)
  if getmetatable(self) ~= class then
    error(("%s:%s: %s; call it with a colon"):format(noun, name,
      select(2, messages.expected("a " .. noun .. " as self", self))),
      (level or 2) + 1)
  end
end

--- Validates the argument of raft.client or raft.plain.
---@param where string the name of that function
---@param addresses any
---@param schema table its options
---@param level integer stack level at which misuse is reported, as for error()
---@return string[] addresses
---@return table options
function methods.check_client(where, addresses, schema, level)
  addresses = type(addresses) == "string" and { addresses } or addresses
  if type(addresses) ~= "table" then
    error(where .. ": " .. select(2, messages.expected(
      'a table such as { "host:port", timeout = "5s" }', addresses)), level + 1)
  end
  local named = {}
  for key, value in pairs(addresses) do
    if type(key) ~= "number" then
      named[key] = value
    end
  end
  local list, message = address.list(addresses)
  if not list then
    error(where .. ": " .. message, level + 1)
  end
  return list, options.check(where, named, schema, level)
end

return methods
