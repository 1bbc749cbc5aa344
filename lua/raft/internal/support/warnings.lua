-- SPDX-License-Identifier: MIT
--
-- warnings.lua - writes warnings about a user's files to stderr, each one once,
-- however many runs meet it.

local printable = require "raft.internal.support.printable"

local warnings = {}

local is_written = {} ---@type table<string, true>
local is_muted = false

--- Writes a warning, unless this process has written the same one before.
---@param text string
---@param details string? further lines, which are printable
---@param label string? default "warning"
function warnings.once(text, details, label)
  if not is_muted and not is_written[text] then
    is_written[text] = true
    io.stderr:write(label or "warning", ": ", printable.line(text), "\n",
      details or "")
  end
end

--- Sets whether warnings are dropped, as in a process whose parent writes them.
---@param muted boolean
function warnings.mute(muted)
  is_muted = muted
end

return warnings
