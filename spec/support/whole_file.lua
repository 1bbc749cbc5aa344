-- SPDX-License-Identifier: MIT
--
-- whole_file.lua - reads and writes files for specs. A failure raises an error.
--
-- For a file that may be missing, use raft.internal.support.input.

local whole_file = {}

---@param path string
---@return string bytes
function whole_file.read(path)
  local file = assert(io.open(path, "rb"))
  local bytes = assert(file:read "*a")
  file:close()
  return bytes
end

--- Creates a file, or overwrites it in place.
---@param path string
---@param bytes string
---@return string path
function whole_file.write(path, bytes)
  local file = assert(io.open(path, "wb"))
  assert(file:write(bytes))
  assert(file:close())
  return path
end

return whole_file
