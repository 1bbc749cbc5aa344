-- SPDX-License-Identifier: MIT
--
-- damage.lua - destroys the stored data of a program that is down, without
-- knowing its formats.

local image = require "raft.internal.chaos.supervisor.image"
local shell = require "raft.internal.support.shell"

local damage = {}

local BLOCK = 4096

local function must(ok, message)
  if not ok then
    error(message, 0)
  end
end

--- Empties a directory.
---@param dir string
function damage.wipe(dir)
  must(shell.finish(
    "cd -- %s && chmod -R u+rwX . && find . -mindepth 1 -delete", dir))
end

-- Draws a byte that is not zero, since zeros are mostly preallocated space.
-- If the drawn block has none, draws one of the blocks before it. Returns its
-- offset and its value.
local function draw_byte(file, size, draw)
  local block = math.ceil(size / BLOCK) + 1
  while block > 1 do
    block = draw(block - 1)
    local start, used = (block - 1) * BLOCK, {}
    file:seek("set", start)
    local bytes = file:read(BLOCK) or ""
    for at = 1, #bytes do
      used[#used + 1] = bytes:byte(at) ~= 0 and at or nil
    end
    if used[1] then
      local at = used[draw(#used)]
      return start + at - 1, bytes:byte(at)
    end
  end
end

-- Returns the offset of the damage, or nil if the file has no data.
local function spoil(target, draw, truncates)
  local file = io.open(target.path, "r+b")
  if not file then -- it belongs to another user
    return nil
  end
  local at, byte = draw_byte(file, target.size, draw)
  if at and truncates then
    must(shell.finish("truncate -s %d -- %s", at, target.path))
  elseif at then
    file:seek("set", at)
    file:write(string.char((byte + 1) % 256))
  end
  assert(file:close())
  return at
end

-- Converts a pattern with "*" and "?" to one of Lua, for the end of a path.
local function pattern_of(files)
  local WILD = { ["*"] = "[^/]*", ["?"] = "[^/]" }
  return "/" .. files:gsub("%p", function(sign)
    return WILD[sign] or ("%" .. sign)
  end) .. "$"
end

---@class RotOptions
---@field files string? a pattern such as "*.log" or "wal/0?", for the last
--- parts of a path; default: any file
---@field truncate boolean? cuts the file off instead of changing a byte;
--- default: false

--- Damages a random file in a directory. Spares files with several names, since
--- one of them may lie outside.
---@param dir string
---@param draw fun(bound: integer): integer returns a number from 1 to 'bound'
---@param options RotOptions
---@return string? path nil: no such file has data
---@return integer? at the byte that has changed, or the new size
function damage.rot(dir, draw, options)
  local files, pattern = {}, pattern_of(options.files or "*")
  for _, file in ipairs(image.files(dir)) do
    if file.links == 1 and file.path:find(pattern, #dir + 1) then
      files[#files + 1] = file
    end
  end
  while files[1] do
    local file = table.remove(files, draw(#files))
    shell.run("chmod -f u+rw -- %s", file.path)
    local at = spoil(file, draw, options.truncate)
    shell.run("chmod -f %s -- %s", ("%05o"):format(file.mode), file.path)
    if at then
      return file.path, at
    end
  end
end

return damage
