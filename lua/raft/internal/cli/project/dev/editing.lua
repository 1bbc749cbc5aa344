-- SPDX-License-Identifier: MIT
--
-- editing.lua - gives the prompt editing and history, by starting luaraft dev
-- again under rlwrap(1).
--
-- A library would need the terminal's modes restored by this process, which a
-- signal may end at any time.

local foreground = require "raft.internal.cli.project.dev.foreground"
local posix = require("raft.core").posix
local shell = require "raft.internal.support.shell"

local editing = {}

local STDIN, STDOUT = 0, 1

-- Prints the history's file, or fails if rlwrap cannot work. rlwrap refuses a
-- terminal without a width, and a history that it cannot write.
--
-- It also fails unless a shell has made a job of this process. Programs such as
-- expect do not, and their patterns would not match what rlwrap prints.
local PREPARE = [[
  exec 2> /dev/null
  read -r pid name state parent group session rest < /proc/self/stat
  [ "$group" != "$session" ] || [ "$LUARAFT_EDITING" = yes ] || exit 1
  command -v rlwrap > /dev/null && [ "${TERM:-dumb}" != dumb ] || exit 1
  size=$(stty size) && [ "${size#* }" -gt 0 ] || exit 1
  dir=${XDG_STATE_HOME:-${HOME:-/dev/null}/.local/state}/luaraft
  file=$dir/dev-history
  umask 077
  mkdir -p -- "$dir" && true <> "$file" || file=/dev/null
  echo "$file"]]

--- Runs the command under rlwrap, if a person types and rlwrap is installed.
---@return integer? exit_code nil if the command has not run
function editing.maybe_restart()
  local group = posix.getpgid(0)
  -- Another program may have called raft.cli, and must not run twice.
  local is_command = arg and ("/" .. tostring(arg[0])):find "/luaraft$"
  if not is_command or os.getenv "LUARAFT_EDITING" == "no"
     or posix.tcgetpgrp(STDIN) ~= group or posix.tcgetpgrp(STDOUT) ~= group then
    return nil
  end
  local ok, history = shell.finish(PREPARE)
  if not ok then
    return nil
  end
  local words = { "rlwrap", "--no-warnings", "--command-name=luaraft",
    "--history-filename=" .. history, "--" }
  local first = 0
  while arg[first - 1] do -- the interpreter and its options
    first = first - 1
  end
  for i = first, #arg do
    words[#words + 1] = arg[i]
  end
  posix.setenv("LUARAFT_EDITING", "no")
  return foreground.run(words)
end

return editing
