-- SPDX-License-Identifier: MIT
--
-- diverged.lua - keeps a diverged member from serving again.
--
-- After a restart, for example by a service manager, a member whose state
-- differs from that of the others would answer from that state until the
-- members next compare their hashes. To prevent this, `luaraft serve` writes
-- the file "diverged" to the directory of a member that stops because it
-- diverged. The file contains a line with the reason, followed by the machine's
-- source. While the file exists, `luaraft serve` refuses to start the member,
-- unless --replace-state is given or the member would run changed code, which
-- may have fixed the bug.

local input = require("raft.support.input")
local output = require("raft.support.output")
local shell = require("raft.support.shell")

local diverged = {}

---@param path string?
---@return string text empty if there is no such file
local function read(path)
  return path and input.read(path) or ""
end

---@param given table the options of serve
---@return string
local function path_of(given)
  return given.dir .. "/diverged"
end

--- Writes the file "diverged", which blocks a restart. If the write fails, the
--- member can restart, but stops when the members next compare their hashes.
---@param given table the options of serve
---@param reason string
function diverged.record(given, reason)
  output.swap(path_of(given), "own", reason .. "\n" .. read(given.machine))
end

--- Removes the file, because changed code replays the log. With
--- --replace-state, the member removes it once the new state is durable.
---@param given table the options of serve
function diverged.forget(given)
  if not given.replace_state then
    os.remove(path_of(given))
  end
end

-- Returns whether the member's log contains the machine's code. The member then
-- ignores the machine's file.
---@param node raft.Node
---@return boolean
local function has_version(node)
  local ok, status = node:status()
  return ok == true and (status.machine_version or 0) > 0
end

--- Checks whether the file "diverged" forbids starting the member. Call this
--- before the member is opened, and again with the opened member as 'node'. A
--- changed machine file has no effect if the log contains the machine's code,
--- and only the opened member can tell whether the log does.
---@param given table the options of serve
---@param node raft.Node?
---@return string? message why the member must not start
function diverged.refusal(given, node)
  local reason, before = read(path_of(given)):match("^([^\n]*)\n(.*)")
  if not reason or given.replace_state then
    return nil
  end
  local now = read(given.machine)
  if before == "" or now == "" or now == before
      or node and has_version(node) then
    return "not started, because at its last run " .. reason
  end
  return nil
end

--- Returns a hint with the shell commands that get the member running again.
---@param given table the options of serve
---@param words string[] the command line
---@return string
function diverged.hint(given, words)
  local typed = {}
  for _, word in ipairs(words) do
    typed[#typed + 1] = word ~= "--replace-state" and shell.typed(word) or nil
  end
  return ("If the code is at fault, upgrade first, while this member is down.\n"
    .. "If the machine takes snapshots, this then gets the leader's state:\n"
    .. "  luaraft %s --replace-state\n"
    .. "Otherwise remove the cause, and allow a replay of the log:\n"
    .. "  rm %s\n"):format(table.concat(typed, " "),
      shell.typed(path_of(given)))
end

return diverged
