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
      read = parsers.one_of { "linear", "lease", "follower", "stale" },
      default = "linear" },
    { "--max-age TIME", "With `--read stale`: the oldest state to accept.",
      read = parsers.duration, implied = "any age" },
    { "--index INDEX", "With `--read stale`: a log entry that the member must"
      .. " have applied.", read = parsers.number() },
    { "--wait TIME", "How long the query may wait for a change. The timeout"
      .. " counts on top.", read = parsers.duration, implied = "no wait" },
    { "--follow", "Keep running, and print each changed answer on a line." },
  },
}

function command.check(given)
  local mistake = request.read(given) or target.check_client(given)
  if mistake then
    return mistake
  elseif given.read ~= "stale" and (given.max_age or given.index) then
    return (given.max_age and "--max-age" or "--index") .. " needs --read stale"
  elseif given.follow and given.wait then
    return "expected --follow or --wait, got both"
  elseif given.follow and given.read == "stale" then
    return "expected --follow or --read stale, got both"
  end
end

---@type raft.cli.Run
function command.run(_, given, context)
  if given.request.too_large then
    return context:fail(given.request.too_large, "too_large")
  elseif given.follow then
    return context:print_each("query", function(client, on_contact, on_answer)
      return client:follow(given.request.value,
        { timeout = given.timeout, on_contact = on_contact }, on_answer)
    end)
  end
  return context:with_client(function(client)
    local ok, answer, code = client:query(given.request.value,
      { timeout = given.timeout, read = given.read,
        max_age = given.max_age, index = given.index, wait = given.wait })
    return context:finish(ok, answer, code)
  end)
end

return command
