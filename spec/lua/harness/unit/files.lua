-- SPDX-License-Identifier: MIT
--
-- files.lua - writes small machines for the specs of raft.unit.

local whole_file = require "spec.support.whole_file"

local files = {}

local written = {}

--- Writes a Lua file, and returns its path.
function files.machine(text)
  local base = os.tmpname()
  whole_file.write(base .. ".lua", text)
  written[#written + 1] = base
  return base .. ".lua"
end

--- Writes a service S. The first line of 'text' is line 2 of the file.
function files.service(text)
  return files.machine('local service = require "raft.service"; '
    .. "local S = service.new()\n" .. text .. "\nreturn S\n")
end

--- Removes all files.
function files.remove()
  for _, base in ipairs(written) do
    os.remove(base .. ".lua")
    os.remove(base)
  end
  written = {}
end

return files
