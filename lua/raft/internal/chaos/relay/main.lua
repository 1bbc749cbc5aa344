-- SPDX-License-Identifier: MIT
--
-- main.lua - the relay: a process that carries all packets between the hosts of
-- chaos/hosts.lua. It reads the orders of network.lua from its standard input,
-- one per line, and ends with that input. It answers the order "count" with a
-- line such as "stopped 12 0 7": the packets that each cut has stopped.

local core = require "raft.core"
local network = require "raft.internal.chaos.relay.network"

-- The relay prints USED once, when that has happened.
local main = { USED = "a member has sent a packet to another\n" }

local BATCH = 64 -- packets between two looks at the orders

--- Runs the relay.
---@param socket integer the descriptor of the packet socket
---@param last integer the highest id of a host
---@param seed integer
function main.run(socket, last, seed)
  local packets = core.relay.attach(socket)
  local net = network.new { last = last, seed = seed,
    deliver = function(host, packet)
      packets:send(host, packet)
    end,
    tell = function(line)
      io.stderr:write(line .. "\n")
    end,
    on_use = function()
      io.stderr:write(main.USED)
    end }
  local input = ""
  local function obey(wait_us)
    repeat
      local bytes = packets:wait(wait_us) or os.exit(0)
      input, wait_us = (input .. bytes):gsub("([^\n]*)\n", function(line)
        if line == "count" then
          io.stderr:write("stopped " .. table.concat(net.stopped, " ") .. "\n")
        else
          net:order(line)
        end
        return ""
      end), 0
    until bytes == ""
  end
  while true do
    local batch, senders = {}, {}
    repeat
      local packet, from = packets:receive()
      batch[#batch + 1], senders[#batch + 1] = packet, from
    until not packet or #batch == BATCH
    -- An order that was given before a packet was sent applies to that packet.
    if batch[1] then
      obey(0)
    end
    local now = core.now()
    for i, packet in ipairs(batch) do
      net:send(senders[i], packet, now)
    end
    local due = net:advance(now)
    if not batch[1] then
      obey(due and math.max(due - core.now(), 1) or -1)
    end
  end
end

return main
