-- SPDX-License-Identifier: MIT
--
-- scratch.lua - the temporary directory for the members of one run. It is
-- removed whatever the outcome, even if a signal kills this process.

local core = require "raft.core"
local shell = require "raft.support.shell"

local scratch = {}

local function fail(text)
  error("cannot create a directory for the members: " .. text, 0)
end

-- Chooses an unused name for the directory of the members.
local function choose_directory()
  local ok, name = shell.finish [[cd "${TMPDIR:-/tmp}"
    mktemp -d -u "$PWD/luaraft.XXXXXXXX"]]
  if not (ok and name:find "^/") then
    fail(name == "" and "mktemp printed nothing" or name)
  end
  return name
end

-- Creates the temporary directory for the members. The caller has already
-- started a shell (new_guard) that removes the directory even if a signal kills
-- this process.
local function make_directory(name)
  local ok, text = shell.finish("mkdir -m 700 -- %s", name)
  if not ok then
    fail(text)
  end
end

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
  return guard or error(message, 0)
end

--- Calls a function with a new directory, which is removed afterwards.
---@generic T
---@param claim string? the lock on the --keep directory
---@param fn fun(dir: string): T
---@return T
function scratch.with(claim, fn)
  local dir = choose_directory()
  local guard = new_guard(dir, claim)
  local ok, result = pcall(function()
    make_directory(dir)
    return fn(dir)
  end)
  guard:write("done\n")
  guard:ended(math.huge)
  guard:close()
  if not ok then
    error(result, 0)
  end
  return result
end

return scratch
