-- SPDX-License-Identifier: MIT
--
-- lock.lua - the command luaraft lock.

local flags = require "raft.internal.cli.flags"
local quantity = require "raft.internal.support.quantity"
local target = require "raft.internal.cli.target"

local function exit_code(text)
  local code = text:find "^%d+$" and tonumber(text)
  if not code or code > 255 then
    return nil, "expected an integer from 0 to 255, got " .. text
  end
  return code
end

local function holders(text)
  local count = #text <= 9 and text:find "^%d+$" and tonumber(text)
  if not count or count == 0 then
    return nil, "expected an integer from 1, got " .. text
  end
  return count
end

local function lasting(least_us)
  return function(text)
    local us, message = quantity.duration(text)
    if us and us < least_us then
      return nil, "expected at least 100ms, got " .. text
    end
    return us and text, message
  end
end

---@class raft.cli.command.lock: raft.cli.Command
local command = {
  name = "lock", group = "client",
  summary = "Run a command while holding a lock.",
  flags = {
    { "name", "The name of the lock." },
    { "words COMMAND", "The command and its arguments, after `--`. It finds the"
      .. " fencing token in `LUARAFT_LOCK_TOKEN`.", args = "+" },
    flags.CLIENT,
    { "--ttl TIME", "How long the lock stays held if this process dies. At"
      .. " least 100ms.", parse = lasting(100 * 1000), implied = "10s" },
    { "--wait TIME", "How long to wait for the lock. `0s` does not wait.",
      parse = lasting(0), implied = "no limit" },
    { "--owner TEXT", "What others see as the holder.", implied = "HOST:PID" },
    { "--busy-code N", "The exit code if the lock is still busy after --wait.",
      parse = exit_code, implied = "1" },
    { "--count N", "How many may hold the lock at once.", parse = holders,
      implied = "1" },
    { "--every TIME", "Run the command only once in each period of this length,"
      .. " on all hosts together. At least 100ms.",
      parse = lasting(100 * 1000) },
    { "--skip-code N", "The exit code if --every skips the command.",
      parse = exit_code, implied = "76" },
  },
  exit_codes = {
    [0] = "The command has succeeded. Its other exit codes are passed on too.",
    [1] = "The lock was not acquired. --busy-code sets another code for a busy"
      .. " lock.",
    [75] = "The lock was lost.",
    [76] = "--every has skipped the command. --skip-code sets another code.",
    [127] = "The command cannot start.",
  },
}

function command.check(args)
  if args.skip_code and not args.every then
    return "--skip-code needs --every"
  end
  return target.check_client(args)
end

---@type raft.cli.Run
function command.run(console, args, context)
  return require("raft.internal.cli.client.lock.run").run(console, args,
    context)
end

return command
