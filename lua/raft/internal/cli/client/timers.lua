-- SPDX-License-Identifier: MIT
--
-- timers.lua - the command luaraft timers.

local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local parsers = require "raft.internal.cli.parsers"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.timers: raft.cli.Command
local command = {
  name = "timers", group = "client",
  summary = "List, retry or drop the failed timers of a service.",
  flags = {
    { "kind", "Only the timers of this kind.", args = "?" },
    { "key", "Only the timer with this key.", args = "?" },
    flags.CLIENT,
    { "--retry", "Run the timers once more." },
    { "--drop", "Remove the failed timers. This needs KIND." },
    { "--tasks", "List the tasks that run or have failed, with their"
      .. " progress. With --drop, end them." },
    { "--limit N", "List at most this many timers.", parse = parsers.number(),
      implied = "1000" },
  },
  exclusive = { { "--retry", "--drop", "--limit" },
    { "--retry", "--tasks" } },
  exit_codes = {
    [1] = "The request has failed, a retried timer has failed again, or the"
      .. " task cannot be dropped. A failed --retry or --drop may have taken"
      .. " effect nevertheless, so list the timers again.",
  },
}

function command.check(args)
  if args.drop and not args.kind then
    return "--drop needs the kind of the timers"
  end
  return target.check_client(args)
end

-- Says why tasks are left after --drop, and returns the exit code.
local function explain_left(console, client, args)
  local ok, left = client:list_tasks { kind = args.kind, key = args.key,
    limit = 1, timeout = args.timeout }
  if not (ok and left[1]) then
    return 0
  elseif args.kind == "records.index" then
    console.err("luaraft timers: records.index cannot be dropped; to end it,"
      .. " upgrade to a file without the index\n")
    return args.tasks and 1 or 0
  elseif not args.tasks then
    console.err("luaraft timers: a task of this kind still runs; to end it,"
      .. " use --tasks --drop\n")
  end
  return 0
end

local function perform(console, client, args, context)
  local method = client.failed_timers
  if args.retry then
    method = client.retry_timers
  elseif args.drop then
    method = client.drop_timers
  elseif args.tasks then
    method = client.list_tasks
  end
  local ok, result, code = method(client, { kind = args.kind, key = args.key,
    limit = args.limit, timeout = args.timeout,
    tasks = args.drop and args.tasks or nil })
  if not ok then
    return context:fail(result, code)
  elseif args.retry or args.drop then
    console.out(json.encode(result) .. "\n")
    if args.drop then
      return explain_left(console, client, args)
    end
    return (result.failed or 0) > 0 and 1 or 0
  end
  for _, timer in ipairs(result --[[@as table]]) do
    console.out(json.encode(timer) .. "\n")
  end
  return 0
end

---@type raft.cli.Run
function command.run(console, args, context)
  return context:with_client(function(client)
    return perform(console, client, args, context)
  end)
end

return command
