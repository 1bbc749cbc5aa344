-- SPDX-License-Identifier: MIT
--
-- lenient.lua - decodes a child's line, also if Lua cannot hold all its values.
--
-- The receiver of a message gets the line itself. Only checks, reports and
-- clients see the decoded value, so a stand-in will do: a string for a number
-- that this Lua cannot represent, and "…" for what is nested too deeply.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local pipe = require "raft.internal.harness.program.child.pipe"

local lenient = {}

local DEPTH = 60 -- json.decode takes 64 levels

-- Returns where the token that begins at 'at' ends.
local function end_of_token(line, at)
  if line:sub(at, at) ~= '"' then
    return select(2, line:find("^[%w.+-]+", at)) or at
  end
  local found = line:find('["\\]', at + 1)
  while found and line:sub(found, found) == "\\" do
    found = line:find('["\\]', found + 2)
  end
  return found or #line
end

-- Returns the line with stand-ins, or nil and a key that an object has twice.
local function with_stand_ins(line)
  local parts, keys, depth, at = {}, { [0] = {} }, 0, 1
  while at <= #line and depth >= 0 do
    local ends = end_of_token(line, at)
    local token = line:sub(at, ends)
    if token == "{" or token == "[" then
      depth = depth + 1
      keys[depth] = {}
    elseif token:find '^"' and line:find("^%s*:", ends + 1) then
      if keys[depth][token] then
        return nil, token
      end
      keys[depth][token] = true
    elseif token:find "^%-?%d" and tonumber(token)
           and not core.read_json(token) then
      token = '"' .. token .. '"'
    end
    if depth <= DEPTH then
      parts[#parts + 1] = token
    end
    if token == "}" or token == "]" then
      depth = depth - 1
      if depth == DEPTH then
        parts[#parts + 1] = '"…"'
      end
    end
    at = ends + 1
    core.sim_watch_step() -- a long line is no endless loop
  end
  return table.concat(parts) .. line:sub(at)
end

--- Like json.decode, but with stand-ins.
---@param line string
---@return true? ok
---@return any value on failure: what the child wrote, for a message
function lenient.decode(line)
  local ok, value = json.decode(line)
  if ok then
    return true, value
  end
  local text, key = with_stand_ins(line)
  if not text then
    return nil, ("an object that has the key %s twice. In JSON all keys are"
      .. " strings, so a number as a key comes back from a message or the disk"
      .. " as a string: use strings as keys, in Python str(key)"):format(
      pipe.quote(key --[[@as string]]))
  end
  return json.decode(text)
end

return lenient
