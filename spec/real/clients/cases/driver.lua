-- SPDX-License-Identifier: MIT
--
-- driver.lua MODULE - runs the orders of drivers.lua with a client for Lua.

local json = require "raft.support.json"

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

for line in io.lines() do
  -- Nothing may depend on the coroutine of an earlier call.
  local ok, result, code = coroutine.wrap(run)((select(2, json.decode(line))))
  collectgarbage()
  print(json.encode(ok and { result } or { code, result }))
  io.stdout:flush()
end
