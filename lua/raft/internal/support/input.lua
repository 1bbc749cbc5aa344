-- SPDX-License-Identifier: MIT
--
-- input.lua - reads whole files.
--
-- raft.plain and the Lua states of machines load this module too. So it
-- requires nothing, and keeps its own io.open, which a machine cannot replace.

local input = {}

local io_open = io.open

--- Reads all bytes of a file.
---@param path string
---@return string? text
---@return string? message begins with the path
function input.read(path)
  local file, message = io_open(path, "rb")
  if not file then
    return nil, message
  end
  local text, why = file:read "*a"
  file:close()
  if not text then
    return nil, path .. ": " .. why
  end
  return text
end

--- Returns the directory of the Lua file that calls this function. The rock
--- installs a module's other files beside it.
---@return string directory with a final slash
function input.here()
  return (debug.getinfo(2, "S").source:match "^@(.*/)")
end

--- Joins files that are installed with luaraft. Raises an error if one is
--- missing.
---@param directory string with a final slash
---@param names string[]
---@return string
function input.installed(directory, names)
  local texts = {}
  for i, name in ipairs(names) do
    local text, message = input.read(directory .. name)
    if not text then
      error("luaraft is not completely installed: " .. message, 0)
    end
    texts[i] = text
  end
  return table.concat(texts)
end

return input
