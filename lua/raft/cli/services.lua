-- SPDX-License-Identifier: MIT
--
-- services.lua - the subcommand luaraft watch, and the options of luaraft lock.

local json = require "raft.support.json"
local line = require "raft.client.line"

local cli_services = {}

local function exit_code(text)
  local code = text:find "^%d+$" and tonumber(text)
  if not code or code > 255 then
    return nil, "expected a whole number from 0 to 255, got " .. text
  end
  return code
end

--- Adds the subcommands to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_services.add(parser, read)
  local function lasting(name, least)
    return read.named(name, function(text)
      local us, message = read.time(text)
      if us and us < least then
        return nil, "expected at least 100ms, got " .. text
      end
      return us and text, message
    end)
  end
  local watch = parser:command("watch",
    "Print the events of a service's topic, one per line.")
  read.to(watch)
  watch:argument("topic", "The topic; that of the store is changes.")
  watch:option("--after", "Begin after this position; 0-0 is before the first"
    .. " event. Default: now."):args(1):argname("POSITION")
  watch:option("--prefix", "Only events whose key begins with this text.")
    :args(1):argname("TEXT")
  local lock = parser:command("lock", "Run a command while holding a lock.")
  read.to(lock)
  lock:argument("name", "The name of the lock.")
  lock:argument("words", "After --: the command. It finds the fencing token in"
    .. " LUARAFT_LOCK_TOKEN."):args("+"):argname("COMMAND")
  lock:option("--ttl", "How long the lock outlasts this process; default 10s.")
    :args(1):argname("TIME"):convert(lasting("--ttl", 100 * 1000))
  lock:option("--wait", "How long to wait for the lock; default: without end.")
    :args(1):argname("TIME"):convert(lasting("--wait", 0))
  lock:option("--owner", "What others see as the holder; default HOST:PID.")
    :args(1):argname("TEXT")
  lock:option("--busy-code", "The exit code if the lock is still busy after"
    .. " --wait; default 1.")
    :args(1):argname("N"):convert(read.named("--busy-code", exit_code))
end

--- Warns if no member answers a question. Both subcommands outlast an outage,
-- so a wrong address would only be silent.
---@param console raft.cli.Console
---@param client raft.Client
---@param given table the parsed command line
---@param question any
function cli_services.warn_unless_answered(console, client, given, question)
  client:query(question, { read = "follower", timeout = given.timeout },
    function(ok, message, code, detail)
      if not ok and line.may_ask_again(code, detail) then
        console.err(("luaraft %s: %s; still trying\n"):format(given.command,
          message))
      end
    end)
end

--- Runs luaraft watch.
---@param console raft.cli.Console
---@param client raft.Client
---@param given table the parsed command line
---@param failed function prints why a subcommand failed
---@return integer exit_code
function cli_services.watch(console, client, given, failed)
  local call
  call = client:watch(given.topic, { after = given.after, prefix = given.prefix,
    timeout = given.timeout }, function(event)
    if not console.out(json.encode(event) .. "\n") then
      call:cancel()
    end
  end)
  cli_services.warn_unless_answered(console, client, given,
    { "events", given.topic })
  local _, message, code = call:wait()
  return code == "cancelled" and 1 or failed(console, "watch", message, code)
end

return cli_services
