-- SPDX-License-Identifier: MIT
--
-- owner.lua - finds the process at the other end of a local TCP connection.
--
-- If all peers reach a member through the same proxy port, the proxy uses this
-- module to learn which peer has connected. The information comes from /proc,
-- so this works only on Linux; elsewhere no process is found.

local shell = require "raft.internal.support.shell"

local external_owner = {}

-- Returns the inode of the socket with local port 'local_port' and remote port
-- 'remote_port'.
local function inode_of(local_port, remote_port)
  local pattern = (":%04X %%x+:%04X "):format(local_port, remote_port)
  local file = io.open("/proc/net/tcp", "rb")
  if not file then
    return nil
  end
  for line in file:lines() do
    if line:find(pattern) then
      file:close()
      local at = 0
      for word in line:gmatch("%S+") do
        at = at + 1
        if at == 10 then
          return word
        end
      end
    end
  end
  file:close()
end

--- Finds which process in 'pids' opened a connection.
---@param port integer the port of this end
---@param remote_port integer the port of the other end
---@param pids table<any, integer> process ids, under keys such as member ids
---@return any key of the process in pids; nil: not found
function external_owner.of(port, remote_port, pids)
  local inode = inode_of(remote_port, port)
  local keys, places = {}, {}
  for key, pid in pairs(pids) do
    keys[tostring(pid)] = key
    places[#places + 1] = ("/proc/%d/fd"):format(pid)
  end
  if not inode or inode == "0" or not places[1] then
    return nil
  end
  local pipe = shell.open("find %s -lname %s 2> /dev/null", places,
    "socket:\\[" .. inode .. "\\]")
  local found = pipe:read("*a"):match("^/proc/(%d+)/")
  pipe:close()
  return found and keys[found]
end

return external_owner
