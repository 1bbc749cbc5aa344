-- SPDX-License-Identifier: MIT
--
-- system.lua - the only module that knows the operating system.
--
-- core.system is "linux", "macos", or "portable": a build for Linux with the
-- code that macOS runs.

local core = require "raft.core"

local system = {}

-- Below the ports that a kernel picks for outgoing connections.
local RANDOM_PORTS = { first = 10000, count = 20000 }

--- Says what this host lacks for namespaces, seccomp, and finding processes in
--- /proc.
---@return string? need nil: nothing
function system.obstacle()
  return core.system ~= "linux" and "Linux" or nil
end

--- Returns what an operator must know about luaraft on this system.
---@return string? warning nil: nothing
function system.warning()
  if core.system == "macos" then
    return "luaraft is untested on macOS; use it here only for learning and"
      .. " development"
  end
end

--- Returns the command that shows a URL, or nil. Without a display, xdg-open
--- would start a text browser in this terminal.
---@return string? command
function system.browser()
  local display = (os.getenv "DISPLAY" or "")
    .. (os.getenv "WAYLAND_DISPLAY" or "")
  if core.system == "macos" then
    return "open"
  end
  return display ~= "" and "xdg-open" or nil
end

--- Chooses loopback addresses that no other program is likely to use. On Linux
--- the host is random. macOS has only 127.0.0.1, so there the port is random.
---@param port integer the preferred port
---@return string host
---@return integer port the first of a range
function system.draw_address(port)
  local file = io.open("/dev/urandom", "rb")
  local a, b, c = (file and file:read(3) or "abc"):byte(1, 3)
  if file then
    file:close()
  end
  if core.system == "linux" then
    return ("127.%d.%d.%d"):format(a % 250 + 2, b, c % 250 + 2), port
  end
  return "127.0.0.1", RANDOM_PORTS.first + (a * 256 + b) % RANDOM_PORTS.count
end

return system
