-- SPDX-License-Identifier: MIT
--
-- client_runtime.lua - runs a client of core/client, with the spec acting as
-- its network and clock.
--
-- This module wraps the client of raft.probe (spec/probe/client.c). It returns
-- the client's network operations and completed calls as Lua values.

local assert = require "luassert"
local core = require "raft.core"
local probe = require "raft.probe"

local STATUS = { cluster = ("a"):rep(16) }

local function encode(value)
  return select(2, assert(core.encode(value)))
end

local function decode(bytes)
  return select(2, assert(core.decode(bytes)))
end

-- A Runtime holds one client and decodes the client's actions into Lua values.
local Runtime = { encode = encode, decode = decode }
Runtime.__index = Runtime

-- 'options' are those of probe.client. A client asks each member for its status
-- (core/client/endpoint.h), and the runtime answers for them all that they are
-- of one cluster. With the option 'shows_status', the spec has to answer. So
-- it has for the endpoint to which it sets the runtime's field 'silent'.
function Runtime.new(options)
  local shows_status = options.shows_status
  options.shows_status = nil
  options.addresses = options.addresses or { "a:1", "b:1", "c:1" }
  return setmetatable({ client = assert(probe.client(options)),
    shows_status = shows_status }, Runtime)
end

local function decode_params(request)
  if request.command then
    return { decode(request.command), request.session, request.sequence,
      request.first }
  end
  return decode(request.params)
end

-- Returns the client's network operations since the last call. Each is a list
-- of the operation's name, the endpoint's number, and the address (for
-- "connect") or the request (for "send").
function Runtime:did()
  local list = {}
  repeat
    local has_answered = false
    for _, row in ipairs(self.client:done_with()) do
      local request = row[1] == "send" and row[3]
      if request then
        request.params = decode_params(request)
      end
      if request and request.method == "status" and request.id == 0
        and not self.shows_status and row[2] ~= self.silent then
        self:answer(row[2], 0, STATUS)
        has_answered = true
      else
        list[#list + 1] = row
      end
    end
  until not has_answered
  return list
end

-- Asserts that the client made exactly one network operation, of kind 'what'.
-- Returns the operation's endpoint, and its address or request.
function Runtime:did_one(what)
  local list = self:did()
  assert.equal(1, #list)
  assert.equal(what, list[1][1])
  return list[1][2], list[1][3]
end

function Runtime:answer(endpoint, id, result)
  self.client:message(endpoint, encode { 1, id, core.null, result })
end

--- Simulates a member that sends keep-alives for 'us' microseconds.
function Runtime:keep_alive(endpoint, us)
  for _ = 1, us / 1e5 do
    self.client:advance(1e5)
    self.client:message(endpoint, encode { 2, "alive", {} })
  end
end

function Runtime:refuse(endpoint, id, code, detail)
  local number = core.errors[code].number
  self.client:message(endpoint, encode { 1, id,
    { number, "refused", detail }, core.null })
end

function Runtime:completed()
  local list = self.client:completed()
  for _, row in ipairs(list) do
    if row.result ~= "" then
      row.result = decode(row.result)
    else
      row.result = nil
    end
  end
  return list
end

function Runtime:completed_one()
  local list = self:completed()
  assert.equal(1, #list)
  return list[1]
end

-- Creates a client that is connected to one endpoint and has a session.
function Runtime.ready(options)
  local runtime = Runtime.new(options or {})
  runtime.client:propose(encode "first")
  local endpoint = runtime:did_one "connect"
  runtime.client:connected(endpoint)
  local _, open = runtime:did_one "send"
  assert.equal("open_session", open.method)
  runtime:answer(endpoint, open.id, 50)
  local _, propose = runtime:did_one "send"
  assert.same({ "first", 50, 1, 1 }, { propose.params[1], propose.params[2],
    propose.params[3], propose.params[4] })
  runtime:answer(endpoint, propose.id, "done")
  local call = runtime:completed_one()
  assert.same({ "ok", "done" }, { call.code, call.result })
  return runtime, endpoint
end

return Runtime
