-- SPDX-License-Identifier: MIT
--
-- query.lua - the command luaraft query.

local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"
local request = require "raft.internal.cli.client.request"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.query: raft.cli.Command
local command = {
  name = "query", group = "client",
  summary = "Send one query, and print the machine's answer.",
  flags = {
    request.flags "query",
    flags.CLIENT,
    { "--read HOW", "Consistency: `linear`, `lease`, `follower` or `stale`.",
      parse = parsers.one_of { "linear", "lease", "follower", "stale" },
      default = "linear" },
    { "--max-age TIME", "With `--read stale`: the oldest state to accept.",
      parse = parsers.duration, implied = "any age" },
    { "--index INDEX", "With `--read stale`: a log entry that the member must"
      .. " have applied.", parse = parsers.number() },
    { "--wait TIME", "How long the query may wait for a change. The timeout"
      .. " counts on top.", parse = parsers.duration, implied = "no wait" },
    { "--follow", "Keep running, and print each changed answer on a line." },
  },
}

function command.check(args)
  local mistake = request.read(args) or target.check_client(args)
  if mistake then
    return mistake
  elseif args.read ~= "stale" and (args.max_age or args.index) then
    return (args.max_age and "--max-age" or "--index") .. " needs --read stale"
  elseif args.follow and args.wait then
    return "expected --follow or --wait, got both"
  elseif args.follow and args.read == "stale" then
    return "expected --follow or --read stale, got both"
  end
end

---@type raft.cli.Run
function command.run(_, args, context)
  if args.request.too_large then
    return context:fail(args.request.too_large, "too_large")
  elseif args.follow then
    return context:print_each("query", function(client, on_contact, on_answer)
      return client:follow(args.request.value,
        { timeout = args.timeout, on_contact = on_contact }, on_answer)
    end)
  end
  return context:with_client(function(client)
    local ok, answer, code = client:query(args.request.value,
      { timeout = args.timeout, read = args.read,
        max_age = args.max_age, index = args.index, wait = args.wait })
    return context:finish(ok, answer, code)
  end)
end

return command
