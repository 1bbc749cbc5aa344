-- SPDX-License-Identifier: MIT
--
-- source.lua - reads users' Lua files, allowing a byte-order mark and a "#!"
-- line.
--
-- Lua's load accepts neither of these, and loadfile in Lua 5.1 rejects a
-- byte-order mark.

local input = require "raft.internal.support.input"

local source = {}

--- Reads a file as a text that load accepts. Line numbers stay the same.
---@param path string
---@return string? text
---@return string? message
function source.read(path)
  local text, message = input.read(path)
  if not text then
    return nil, message
  elseif text:find "^\255\254" or text:find "^\254\255" then
    return nil, path .. ": expected UTF-8, got UTF-16: save the file as UTF-8"
  end
  return (text:gsub("^\239\187\191", ""):gsub("^#", "--#"))
end

--- Compiles a file like loadfile.
---@param path string
---@return function? chunk
---@return string? message
function source.compile(path)
  local text, message = source.read(path)
  if not text then
    return nil, "cannot open " .. message
  end
  return (rawget(_G, "loadstring") or load)(text, "@" .. path)
end

return source
