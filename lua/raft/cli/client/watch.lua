-- SPDX-License-Identifier: MIT
--
-- watch.lua - the command luaraft watch.

local flags = require "raft.cli.flags"
local json = require "raft.support.json"
local target = require "raft.cli.target"

---@class raft.cli.command.watch: raft.cli.Command
local command = {
  name = "watch", group = "client",
  summary = "Print the events of a service's topic, one per line.",
  flags = {
    { "topic", "The topic. The store's topic is `changes`." },
    flags.CLIENT,
    { "--after POSITION", "Begin after this position. `0-0` is before the first"
      .. " event.", implied = "now" },
    { "--prefix TEXT", "Print only events whose key begins with this text." },
  },
  check = target.check_client,
}

local function watch(console, client, given, context)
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
  return code == "cancelled" and 1 or context:fail(message, code)
end

---@type raft.cli.Run
function command.run(console, given, context)
  return context:with_client(function(client)
    return watch(console, client, given, context)
  end)
end

return command
