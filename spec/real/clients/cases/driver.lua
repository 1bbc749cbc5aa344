-- SPDX-License-Identifier: MIT
--
-- driver.lua MODULE - runs the orders of drivers.lua with a client for Lua.

local json = require "raft.internal.support.json"

local client

local function run(order)
  if order.propose then
    return client:propose(order.propose, { key = order.key })
  elseif order.query then
    return client:query(order.query, { read = order.read })
  elseif client then
    client:close()
  end
  local given = order.to
  local message, code
  given.tls, given.timeout = order.tls, order.timeout .. "s"
  client, message, code = require(arg[1])(given)
  return client, message or true, code
end

local function reply(ok, result, code)
  collectgarbage()
  print(json.encode(ok and { result } or { code, result }))
  io.stdout:flush()
end

local function read_order()
  local line = io.read "*l"
  return line and select(2, json.decode(line))
end

-- Serves the orders 'next', and returns the first other order.
local function follow(question)
  local call, order
  call = client:follow(question, function (answer)
    reply(true, answer == nil and "nothing" or answer)
    order = read_order()
    if not (order and order.next) then
      call:cancel()
    end
  end)
  question[1] = "spoiled" -- the client must have a copy
  local _, message, code = call:wait()
  if code == "cancelled" then
    return order
  end
  repeat
    reply(nil, message, code)
    order = read_order()
  until not (order and order.next)
  return order
end

local order = read_order()
while order do
  if order.follow then
    order = follow(order.follow)
  else
    -- Nothing may depend on the coroutine of an earlier call.
    reply(coroutine.wrap(run)(order))
    order = read_order()
  end
end
