-- SPDX-License-Identifier: MIT
--
-- toy.lua - makes histories of a small service with three replicas.
--
-- Writes go to one log for each key. Each replica has applied a prefix of it,
-- and a client reads no shorter prefix than it has seen or written. Calls
-- overlap, fail, or end unknown and take effect later or never. The service
-- keeps all promises, unless it has one of these flaws:
--
--   forgets     acknowledges some writes without making them
--   goes_back   does not remember what a client has read
--   lags        does not remember what a client has written
--   diverges    member 3 has a write that ended unknown, and the others do not
--   invents     returns what nobody wrote

local helper = require "spec.support.helper"
local history = require "raft.history"

local toy = {}

local WRITES = { set = "add", append = "append", register = "write",
  counter = "add", queue = "enqueue" }
local KEYS, CLIENTS = 2, 3

local function value_of(model, log, length)
  local list, sum = {}, 0
  for i = 1, length do
    list[i], sum = log[i], sum + log[i]
  end
  if model == "register" then
    return list[length]
  end
  return model == "counter" and sum or list
end

-- A queue delivers some elements again.
local function dequeue(self, log)
  if self.draw(4) == 1 then
    return log[1]
  end
  return table.remove(log, 1)
end

local function execute(self, call)
  local log, seen = self.logs[call.key], call.seen
  if call.value then
    if self.flaw ~= "forgets" or self.draw(4) > 1 then
      log[#log + 1] = call.value
    end
    if self.flaw ~= "lags" then
      seen[call.key] = #log
    end
  elseif self.flaw == "invents" and self.draw(4) == 1 then
    return self.model == "queue" and 1000 or value_of(self.model, { 1e6 }, 1)
  elseif self.model == "queue" then
    return dequeue(self, log)
  else
    local length = math.max(seen[call.key] or 0, self.draw(#log + 1) - 1)
    if self.flaw ~= "goes_back" then
      seen[call.key] = length
    end
    return value_of(self.model, log, length)
  end
end

local function begin(self, client)
  local call = { key = self.draw(KEYS), seen = client.seen }
  local f = self.model == "queue" and "dequeue" or "read"
  if self.draw(3) == 1 then
    f, call.value = WRITES[self.model], self.h:count() + 1
  end
  call.number = self.h:invoke(client.process, f, call.key, call.value)
  client.call = call
end

local function step(self, client)
  local call, fate = client.call, self.draw(12)
  if not call then
    begin(self, client)
  elseif fate == 1 then
    self.h:info(call.number)
    if not call.is_done then
      table.insert(self.late, call)
    end
    client.call, client.seen, client.process = nil, {}, client.process + 100
  elseif call.is_done then
    self.h:ok(call.number, call.result)
    client.call = nil
  elseif fate == 2 then
    self.h:fail(call.number)
    client.call = nil
  else
    call.is_done, call.result = true, execute(self, call)
  end
end

local function read_all(self, member)
  local h, process = self.h, "final-" .. member
  for key, log in ipairs(self.logs) do
    if self.model == "queue" then
      repeat
        local value = table.remove(log, 1)
        h:ok(h:invoke(process, "dequeue", key), value)
      until value == nil
    else
      h:ok(h:invoke(process, "read", key), value_of(self.model, log, #log))
    end
  end
end

--- Returns the history of a run of 'steps' steps.
function toy.run(model, flaw, seed, steps)
  local self = { model = model, flaw = flaw, h = history.new(), late = {},
    logs = { {}, {} } }
  local random, clients = helper.random(seed), {}
  function self.draw(n)
    return random:choose(n) + 1
  end
  for i = 1, CLIENTS do
    clients[i] = { process = i, seen = {} }
  end
  for _ = 1, steps do
    step(self, clients[self.draw(CLIENTS)])
    if self.late[1] and self.draw(20) == 1 then
      execute(self, table.remove(self.late))
    end
  end
  for member = 1, 3 do
    if member == 3 and flaw == "diverges" then
      for _, call in ipairs(self.late) do
        execute(self, call)
      end
    end
    read_all(self, member)
  end
  return self.h
end

return toy
