-- SPDX-License-Identifier: MIT
--
-- revisions.lua - makes the sandbox of semantics 1 to 9.
--
-- The frozen sandbox.lua of this directory makes revision 1, and each later
-- revision changes the one before it. Today's sandbox is ../sandbox.lua.

local first = require "raft.machine.legacy.sandbox"

local revisions = {}

local CHANGES = {
  [2] = function(made)
    local ordered, shown = require "raft.ordered", made.content[made.ordered]
    shown.compact, shown.count = ordered.compact, ordered.count
  end,
  -- No new globals. bindings/machine/requests/services.c has the additions.
  [3] = function() end,
  [4] = function(made, host)
    require("raft.machine.legacy.revision_4").apply(made, host)
  end,
  -- Most of it is in bindings/machine/sandbox, which reads host.semantics, and
  -- in what snapshots keep (links.lua, bindings/machine/links).
  [5] = function(made)
    local tables = made.content[made.globals.table]
    tables.insert = made.in_c.insert or tables.insert
    tables.move = made.in_c.move or tables.move
    made.content[made.ordered].previous
      = package.loaded["raft.compact"].previous
  end,
  [6] = function(made, host)
    require("raft.machine.legacy.revision_6").apply(made, host)
  end,
  [7] = function(made, host)
    require("raft.machine.legacy.revision_7").apply(made, host)
  end,
  [8] = function(made)
    made.globals.getmetatable = made.in_c.getmetatable
    -- Lua 5.3 and later search there for the name in an argument error.
    package.loaded.getmetatable = made.in_c.getmetatable
  end,
  -- code.lua decides which versions are atomic.
  [9] = function(made)
    made.content[made.ordered]._stores_no_lines = true -- service/firing.lua
  end,
}

--- Creates the sandbox of this lua_State, in the revision host.semantics.
---@param host table functions from bindings/machine/host.c
---@return raft.machine.Sandbox
function revisions.new(host)
  local made = first.new(host)
  for step = 2, host.semantics do
    CHANGES[step](made, host)
  end
  return made
end

return revisions
