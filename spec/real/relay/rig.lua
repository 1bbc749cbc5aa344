-- SPDX-License-Identifier: MIT
--
-- rig.lua - what the specs of network namespaces share.

local Cluster = require "spec.real.cluster"
local user = require "spec.real.supervisor.user"

local rig = {}

--- Like 'it', but pending where an ordinary user can have no namespaces.
function rig.it(it, pending)
  return function(name, fn)
    it(name, function()
      if Cluster.sh(user.prefix() .. " unshare -Urn true") ~= 0 then
        pending "an ordinary user can have no network namespaces here"
      else
        fn()
      end
    end)
  end
end

--- The beginning of a scenario. It defines 'driver' for peer.py, and
--- ask(cluster, id, …), which calls a function of that program.
rig.PEERS = ([[
local driver = { name = "peer" }
function driver.start(place)
  return { %q, %q, place.host, place.port }
end
function driver.encode(command)
  return table.concat(command, " ") .. "\n"
end
function driver.decode(bytes)
  local answer, rest = bytes:match "^([^\n]*)\n(.*)$"
  if not answer then return "more" end
  return "ok", tonumber(answer) or answer, rest
end
local clients = {}
local function ask(cluster, id, ...)
  clients[cluster] = clients[cluster] or {}
  clients[cluster][id] = clients[cluster][id] or client_of(cluster, id)
  return clients[cluster][id]:propose { ... }
end
]]):format(user.PYTHON, user.ROOT .. "/spec/real/relay/peer.py")

return rig
