-- SPDX-License-Identifier: MIT
--
-- forms.lua - the machines whose snapshots are measured.

local arguments = require("lib.arguments")

local forms = {}

local PLAIN = "scripts/machines/plain.lua"
local FORMS = {
  compact = { title = "raft.kv", machine = "raft.kv", sandbox = true },
  table = { title = "a Lua table", machine = PLAIN, sandbox = true },
  buckets = { title = "1,000 Lua tables", sandbox = true,
    machine = "scripts/machines/buckets.lua" },
  unforked = { title = "a Lua table (no sandbox, no fork)", machine = PLAIN,
    sandbox = false },
}

--- Returns the machine that the command line argument FORM names, or exits with
-- a message.
---@param name string? "compact" (the default), "table", "buckets" or "unforked"
---@return { title: string, machine: string, sandbox: boolean }
function forms.named(name)
  return FORMS[name or "compact"]
    or arguments.refuse("compact, table, buckets or unforked", tostring(name))
end

return forms
