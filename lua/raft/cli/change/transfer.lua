-- SPDX-License-Identifier: MIT
--
-- transfer.lua - the command luaraft transfer.

local address = require "raft.support.address"
local flags = require "raft.cli.flags"
local target = require "raft.cli.target"

--- Parses the value of --to as a list of addresses. Also accepts a member id,
--- because `transfer --to 2` is the old spelling of `transfer --member 2`.
---@param text string
---@return string[]|integer?
---@return string? message
local function addresses_or_id(text)
  if text:find "^%d+$" then
    return address.id(text)
  end
  return address.list(text)
end

---@class raft.cli.command.transfer: raft.cli.Command
local command = {
  name = "transfer", group = "change",
  summary = "Transfer leadership to another member.",
  flags = {
    flags.DIR, flags.with(flags.ADMIN_TO, { read = addresses_or_id }),
    flags.TLS,
    { "--member N", "Id of the new leader.", read = address.id,
      implied = "the leader chooses" },
  },
}

function command.check(given)
  if type(given.to) == "number" and given.member then
    return "--to: expected addresses, got an id"
  elseif type(given.to) == "number" then
    given.member, given.to = given.to, nil
  end
  return target.check_admin(given)
end

---@type raft.cli.Run
function command.run(_, given, context)
  local operator = context.raft.admin(target.leader(given))
  return context:finish(operator:transfer(given.member))
end

return command
