-- SPDX-License-Identifier: MIT
--
-- services.lua - the subcommands luaraft watch and luaraft lock.

local core = require "raft.core"
local json = require "raft.support.json"
local line = require "raft.client.line"

local cli_services = {}

local LOST = 75 -- EX_TEMPFAIL of sysexits.h
local NOT_STARTED = 127 -- as in a shell
local STEP = "10ms" -- how often signals and the command's end are noticed
local WORDS_MAX = 4096 -- of bindings/system/process.c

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
  lock:option("--owner", "What others see as the holder.")
    :args(1):argname("TEXT")
end

-- Both subcommands outlast an outage, so a wrong address would only be silent.
local function warn_unless_answered(console, client, given, question)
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
  warn_unless_answered(console, client, given, { "events", given.topic })
  local _, message, code = call:wait()
  return code == "cancelled" and 1 or failed(console, "watch", message, code)
end

-- Returns the lock; or nil and the exit code. A signal ends the wait.
local function acquire(console, client, given, failed)
  local held, signal
  local call = require("raft.client.lock").start(client, given.name,
    { ttl = given.ttl, wait = given.wait, owner = given.owner,
      timeout = given.timeout }, function(lock) held = lock end)
  warn_unless_answered(console, client, given, { "holder", given.name })
  repeat
    client:step(STEP)
    signal = select(2, core.take_signal())
  until signal or call:is_done()
  call:cancel()
  local ok, message, code = call:wait()
  if signal and held then
    held:release()
  end
  if signal or not ok then
    return nil, signal and 128 + signal
      or failed(console, "lock", message, code)
  end
  return held
end

-- Returns the command's exit code, or nil if the lock was lost. The command
-- gets TERM when a sixth of the lease is left, and is gone before its end.
local function supervise(client, lock, process)
  local ttl, is_warned = lock.ttl / 1e6, false
  while lock:left() > ttl / 20 do
    local how, number = process:ended()
    if how then
      return not is_warned and (how == "exit" and number or 128 + number) or nil
    elseif not is_warned and lock:left() < ttl / 6 then
      is_warned = process:signal "TERM"
    end
    for name in core.take_signal do
      process:signal(name)
    end
    client:step(STEP)
  end
end

--- Runs luaraft lock.
---@param console raft.cli.Console
---@param client raft.Client
---@param given table the parsed command line
---@param failed function prints why a subcommand failed
---@return integer exit_code
function cli_services.lock(console, client, given, failed)
  local plan = given.words
  if #plan > WORDS_MAX then
    console.err("luaraft: lock: expected a command of at most 4096 words\n")
    return 2
  end
  local lock, code = acquire(console, client, given, failed)
  if not lock then
    return code --[[@as integer]]
  elseif lock:held() then
    plan.is_foreground = true
    plan.environment = { "LUARAFT_LOCK=" .. given.name,
      ("LUARAFT_LOCK_TOKEN=%.0f"):format(lock.token) }
    local process, message = core.process_start(plan)
    if process then
      code = supervise(client, lock, process)
      process:close() -- kills what is left of its group
    else
      failed(console, "lock", message)
      code = NOT_STARTED
    end
  end
  if not code then
    failed(console, "lock", "the lock was lost, so the command was ended")
  end
  lock:release()
  return code or LOST
end

return cli_services
