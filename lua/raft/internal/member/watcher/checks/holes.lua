-- SPDX-License-Identifier: MIT
--
-- holes.lua - warns of a list with a hole (bindings/machine/call/holes.h).
-- ipairs loses what follows the hole. Unless lengths are steady, that of such a
-- list depends on how it was built, so a restart may change it.

local lengths = require "raft.internal.member.watcher.checks.lengths"

local holes = {}

local NAMES = { "ipairs", "table.insert", "table.remove" }
local ipairs = ipairs

---@param watcher raft.watcher.Watcher
---@return table check
function holes.new(watcher)
  ---@type function?, function?
  local insert, remove = table.insert, table.remove
  if lengths.are_steady(watcher) then
    insert, remove = nil, nil
  elseif watcher.host.is_atomic then
    local own = debug.getregistry()["raft.links"].loader.sandbox.globals.table
    insert, remove = own.insert, own.remove
  end
  local function before()
    watcher.host.watch_holes(ipairs, insert, remove)
  end
  local function after()
    local number, last, file, line = watcher.host.take_hole()
    if number then
      watcher:warn { kind = "hole", file = file, line = line,
        text = string.format("%s got a list with a nil before item %.0f; take"
          .. " items out with table.remove, or walk a map with pairs",
          NAMES[number], last) }
    end
  end
  return { before = before, after = after }
end

return holes
