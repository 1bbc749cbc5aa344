-- SPDX-License-Identifier: MIT
--
-- diverged.lua - keeps a diverged member from serving again.
--
-- After a restart, for example by a service manager, a member whose state
-- differs from that of the others would answer from that state until the
-- members next compare their hashes. So a node that stops because it diverged
-- writes the file "diverged" to its directory. The file contains a line with
-- the reason, followed by the machine's source. While the file exists, the node
-- does not start, unless it replaces its state or would run changed code, which
-- may have fixed the bug.

local input = require "raft.internal.support.input"
local output = require "raft.internal.support.output"

local diverged = {}

--- The rule for one run of a member.
---@class raft.node.Diverged
---@field path string of the file
---@field source string of the machine at the start; empty if it has no file
---@field replaces_state boolean?
local Diverged = {}
Diverged.__index = Diverged

---@param dir string a member's directory
---@return string path
function diverged.path(dir)
  return dir .. "/diverged"
end

---@param dir string the member's directory, as an absolute path
---@param o table the options of raft.node
---@return raft.node.Diverged
function diverged.new(dir, o)
  return setmetatable({ path = diverged.path(dir),
    source = o.machine and input.read(o.machine) or "",
    replaces_state = o.replace_state }, Diverged)
end

--- Writes the file. If that fails, the member can restart, but stops when the
--- members next compare their hashes.
---@param reason string
function Diverged:record(reason)
  output.swap(self.path, "own", reason .. "\n" .. self.source)
end

--- Checks whether the file forbids this start. Call it before the member is
--- opened, and again with its handle. A changed machine file has no effect if
--- the log contains the machine's code, and only the opened member can tell.
---@param handle raft.core.Node?
---@return string? message why the member must not start
function Diverged:refusal(handle)
  local reason, before = (input.read(self.path) or ""):match "^([^\n]*)\n(.*)"
  if not reason or self.replaces_state then
    return nil
  end
  local is_changed = before ~= "" and self.source ~= ""
    and self.source ~= before
  if is_changed and handle then
    local status = handle:status()
    is_changed = status ~= nil and (status.machine_version or 0) == 0
  end
  if not is_changed then
    return ("not started, because at its last run %s; start it with"
      .. " replace_state (serve --replace-state)"):format(reason)
  end
end

--- Removes the file, because changed code replays the log. A member that
--- replaces its state removes it once the new state is durable.
function Diverged:forget()
  if not self.replaces_state then
    os.remove(self.path)
  end
end

return diverged
