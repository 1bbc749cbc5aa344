-- SPDX-License-Identifier: MIT
--
-- drivers.lua - one process for each client, which serves all cases.
--
-- A driver reads orders, one JSON object in each line:
--
--   to, tls, timeout   replaces its client; unusable files count as "denied"
--   propose, key       sends a command
--   query, read        sends a question
--   follow             follows a query, and gives its first answer
--   next               gives the next answer to that query
--
-- It answers with a line [RESULT] or [CODE, MESSAGE]. A followed answer that is
-- nil becomes "nothing".

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local rig = require "spec.real.clients.rig"

local Drivers = {}
Drivers.__index = Drivers

local HERE = "spec/real/clients/cases"

--- Starts the drivers. For them, the file DIR/addresses resolves raft.test.
function Drivers.new(dir)
  local lua = ("%s %s/driver.lua "):format(Cluster.COMMAND:match "%S+", HERE)
  local commands = { C = lua .. "raft.client", plain = lua .. "raft.plain" }
  for _, language in ipairs(rig.LANGUAGES) do
    commands[language.name] = ("%s %s/driver.%s"):format(language.command, dir,
      language.ending)
  end
  rig.sh('cp %s/driver.* "$(%s files clients)"/luaraft_client.* %s', HERE,
    Cluster.COMMAND, dir)
  local self = setmetatable({ dir = dir, pipes = {} }, Drivers)
  Cluster.preload(self, "one_name", ("SPEC_ADDRESSES=%s/addresses"):format(dir))
  for name, command in pairs(commands) do
    local fifo = dir .. "/" .. name
    rig.sh("mkfifo %s", fifo)
    -- If a driver crashes, sed answers in its place, so no pipe breaks.
    local line = ("{ %s timeout 900 %s; %s; } > %s"):format(self.environment,
      command, [=[echo '["crashed"]'; sed -u 's/.*/["crashed"]/']=], fifo)
    local orders = assert(io.popen(line, "w"))
    self.pipes[name] = { orders = orders, answers = assert(io.open(fifo)) }
  end
  return self
end

--- Gives all clients an order at once. "$own" in it becomes a text that differs
-- for each client and 'round'. A client that could not be made repeats why.
-- @param meanwhile optional: a function to call while the clients work
-- @return the answers, by the name of the client
function Drivers:ask(order, round, meanwhile)
  local answers = {}
  for name, pipe in pairs(self.pipes) do
    if order.to or not pipe.failure then
      pipe.failure = nil
      pipe.orders:write(json.encode(order):gsub("%$own", name .. round), "\n")
      pipe.orders:flush()
    end
  end
  if meanwhile then
    meanwhile()
  end
  for name, pipe in pairs(self.pipes) do
    answers[name] = pipe.failure
      or select(2, assert(json.decode(pipe.answers:read "*l")))
    if order.to and answers[name][1] ~= true then
      pipe.failure = answers[name]
    end
  end
  return answers
end

function Drivers:close()
  for _, pipe in pairs(self.pipes) do
    pipe.orders:close()
    pipe.answers:close()
  end
end

return Drivers
