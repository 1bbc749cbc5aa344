-- SPDX-License-Identifier: MIT
--
-- scratch.lua - the temporary directory for the members of one run. It is
-- removed whatever the outcome, even if a signal kills this process.

local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"

local scratch = {}

local GUARD = 'trap "" INT TERM HUP; exec 2> /dev/null; '
  .. 'read -r line || rmdir "$1"; '
  .. 'rm -rf "$0" || { sleep 1; rm -rf "$0"; }'

-- Starts a shell that removes the temporary directory 'dir' of a run. The shell
-- does so when it reads a line from this process, or when this process is
-- killed. The shell ignores signals. If this process is killed, the shell also
-- removes 'claim', the lock on the --keep directory.
local function new_guard(dir, claim)
  local guard, message = core.process_start { "/bin/sh", "-c", GUARD, dir,
    claim or dir, outlives = true }
  if not guard then
    file_tree.remove(dir)
    error(message, 0)
  end
  return guard
end

--- Calls a function with a new directory, which is removed afterwards.
---@generic T
---@param claim string? the lock on the --keep directory
---@param fn fun(dir: string): T
---@return T
function scratch.with(claim, fn)
  local dir, message = file_tree.temporary()
  if not dir then
    error(message, 0)
  end
  local guard = new_guard(dir, claim)
  local ok, result = pcall(fn, dir)
  guard:write("done\n")
  guard:ended(math.huge)
  guard:close()
  if not ok then
    error(result, 0)
  end
  return result
end

return scratch
