-- SPDX-License-Identifier: MIT
--
-- watch.lua - the subcommands luaraft watch, timers and locks, and the
-- options of luaraft lock.

local json = require "raft.support.json"

local cli_services = {}

local function exit_code(text)
  local code = text:find "^%d+$" and tonumber(text)
  if not code or code > 255 then
    return nil, "expected a whole number from 0 to 255, got " .. text
  end
  return code
end

local function holders(text)
  local count = #text <= 9 and text:find "^%d+$" and tonumber(text)
  if not count or count == 0 then
    return nil, "expected a whole number from 1, got " .. text
  end
  return count
end

local function add_timers(parser, read)
  local command = parser:command("timers",
    "List, retry or drop the failed timers of a service.")
  read.to(command)
  command:argument("kind", "Only the timers of this kind."):args("?")
  command:argument("key", "Only the timer with this key."):args("?")
  command:mutex(
    command:flag("--retry", "Run them once more."),
    command:flag("--drop", "Remove them."),
    command:option("--limit", "List at most so many; default 1000.")
      :args(1):argname("N"):convert(read.named("--limit", read.number)))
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
  lock:option("--count", "How many may hold the lock at once; default 1.")
    :args(1):argname("N"):convert(read.named("--count", holders))
  lock:option("--every", "Run only if no other host has in this period.")
    :args(1):argname("TIME"):convert(lasting("--every", 100 * 1000))
  lock:option("--skip-code", "The exit code if --every skips the command;"
    .. " default 76.")
    :args(1):argname("N"):convert(read.named("--skip-code", exit_code))
  local locks = parser:command("locks",
    "List the holders and waiters of locks, one per line.")
  read.to(locks)
  locks:argument("prefix", "Only locks whose name begins so."):args("?")
  add_timers(parser, read)
end

--- Runs luaraft locks.
---@param console raft.cli.Console
---@param client raft.Client
---@param given table the parsed command line
---@param failed function prints why a subcommand failed
---@return integer exit_code
function cli_services.locks(console, client, given, failed)
  local after
  repeat
    local ok, page, code = client:query({ "locks", given.prefix or "", after },
      { timeout = given.timeout })
    if code == "apply_failed"
       or ok and not (type(page) == "table" and type(page.rows) == "table") then
      return failed(console, "locks", "expected a service that lists its locks;"
        .. " luaraft upgrade gives a service the installed library",
        "unsupported")
    elseif not ok then
      return failed(console, "locks", page, code)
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

--- Runs luaraft timers.
---@param console raft.cli.Console
---@param client raft.Client
---@param given table the parsed command line
---@param failed function prints why a subcommand failed
---@return integer exit_code
function cli_services.timers(console, client, given, failed)
  local method = client.failed_timers
  if given.retry then
    method = client.retry_timers
  elseif given.drop then
    method = client.drop_timers
  end
  local ok, result, code = method(client, { kind = given.kind, key = given.key,
    limit = given.limit, timeout = given.timeout })
  if not ok then
    return failed(console, "timers", result, code)
  elseif given.retry or given.drop then
    console.out(json.encode(result) .. "\n")
    return (result.failed or 0) > 0 and 1 or 0
  end
  for _, timer in ipairs(result --[[@as table]]) do
    console.out(json.encode(timer) .. "\n")
  end
  return 0
end

--- Runs luaraft watch.
---@param console raft.cli.Console
---@param client raft.Client
---@param given table the parsed command line
---@param failed function prints why a subcommand failed
---@return integer exit_code
function cli_services.watch(console, client, given, failed)
  local function on_contact(has_contact, message)
    console.err(("luaraft watch: %s\n"):format(
      has_contact and "the cluster answers again"
      or message .. "; still trying"))
  end
  local call
  call = client:watch(given.topic, { after = given.after, prefix = given.prefix,
    timeout = given.timeout, on_contact = on_contact }, function(event)
    if not console.out(json.encode(event) .. "\n") then
      call:cancel()
    end
  end)
  local _, message, code = call:wait()
  return code == "cancelled" and 1 or failed(console, "watch", message, code)
end

return cli_services
