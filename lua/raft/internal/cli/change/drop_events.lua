-- SPDX-License-Identifier: MIT
--
-- drop_events.lua - the command luaraft drop-events.

local flags = require "raft.internal.cli.flags"
local target = require "raft.internal.cli.target"

---@class raft.cli.command.drop_events: raft.cli.Command
local command = {
  name = "drop-events", group = "change",
  summary = "Drop all events of a service's topic.",
  flags = {
    { "topic", "The topic. The store's topic is `changes`." },
    flags.CLIENT,
  },
  exit_codes = {
    [1] = "Refused or failed. Events may have been dropped nevertheless, so run"
      .. " the command again.",
  },
  check = target.check_client,
}

-- The query comes first, since another machine might act on the command.
local function drop(client, args)
  local options = { timeout = args.timeout }
  local ok, kept, code = client:query({ "topics.last", args.topic }, options)
  if not ok and code ~= "apply_failed" then
    return nil, kept, code
  elseif not (ok and type(kept) == "table" and kept.can_drop) then
    return nil, "expected a service with the library's command topics.drop;"
      .. " luaraft upgrade gives a service the installed library", "unsupported"
  end
  local count = 0
  repeat
    local answer
    ok, answer, code = client:propose({ "topics.drop", args.topic, kept.last },
      options)
    if not ok and count > 0 then
      answer = ("%s; earlier commands have dropped %d events"):format(answer,
        count)
    end
    if not ok then
      return nil, answer, code
    end
    count = count + answer.count
  until answer.count == 0
  return true, { count = count }
end

---@type raft.cli.Run
function command.run(_, args, context)
  return context:with_client(function(client)
    return context:finish(drop(client, args))
  end)
end

return command
