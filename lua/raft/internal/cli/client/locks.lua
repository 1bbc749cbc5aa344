-- SPDX-License-Identifier: MIT
--
-- locks.lua - the command luaraft locks.

local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.locks: raft.cli.Command
local command = {
  name = "locks", group = "client",
  summary = "List the holders and waiters of locks, one per line.",
  flags = {
    { "prefix", "List only locks whose name begins with this string.",
      args = "?" },
    flags.CLIENT,
  },
  check = target.check_client,
}

local function list(console, client, args, context)
  local after
  repeat
    local ok, page, code = client:query({ "locks", args.prefix or "", after },
      { timeout = args.timeout })
    if code == "apply_failed"
       or ok and not (type(page) == "table" and type(page.rows) == "table") then
      return context:fail("expected a service that lists its locks;"
        .. " luaraft upgrade gives a service the installed library",
        "unsupported")
    elseif not ok then
      return context:fail(page, code)
    end
    for _, row in ipairs(page.rows) do
      if not console.out(json.encode(row) .. "\n") then
        return 1
      end
    end
    after = page.after
  until not after
  return 0
end

---@type raft.cli.Run
function command.run(console, args, context)
  return context:with_client(function(client)
    return list(console, client, args, context)
  end)
end

return command
