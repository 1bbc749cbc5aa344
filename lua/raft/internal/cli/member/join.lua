-- SPDX-License-Identifier: MIT
--
-- join.lua - the command luaraft join.

local address = require "raft.internal.support.address"
local core = require "raft.core"
local flags = require "raft.internal.cli.flags"
local json = require "raft.internal.support.json"
local parsers = require "raft.internal.cli.parsers"
local quantity = require "raft.internal.support.quantity"
local rejoin = require "raft.internal.member.admin.rejoin"
local target = require "raft.internal.cli.target"

local RETRY_US = 50 * 1000 -- pause while another change of members is active

---@class raft.cli.command.join: raft.cli.Command
local command = {
  name = "join", group = "member",
  summary = "Make the directory of a new member of an existing cluster.",
  flags = {
    flags.NEW_DIR,
    { "--id N", "Id of the new member. Ids cannot be reused.", count = 1,
      parse = address.id },
    flags.TO,
    flags.TLS,
    { "--admin DIR", "Also add the new member to the cluster. DIR is the"
      .. " leader's directory.", parse = parsers.directory,
      label = "directory" },
    { "--listen HOST:PORT", "Address of the new member. serve listens there,"
      .. " unless it gets another.", parse = parsers.address },
    { "--learner", "With --admin: add the member without a vote." },
    { "--timeout TIME", "With --admin: how long to wait for the change.",
      parse = parsers.duration, default = "10min" },
  },
}

function command.check(args)
  local mistake = target.read_variables(args)
  if mistake then
    return mistake
  elseif not args.to then
    return "expected --to ADDRESSES or LUARAFT_TO, got neither"
  elseif args.admin and not args.listen then
    return "--admin needs --listen, the address of the new member"
  end
end

-- Returns the current members plus the new member, as options for admin:set.
local function with_new(now, args)
  local sets = { voters = {}, learners = {} }
  for _, member in ipairs(now.members) do
    local set = member.learner and sets.learners or sets.voters
    set[#set + 1] = member.id ~= args.id and member.id or nil
  end
  local set = args.learner and sets.learners or sets.voters
  set[#set + 1] = { args.id, args.listen }
  return sets
end

-- Adding the member is retried after these errors. They mean that another
-- change is in progress, or has completed since the configuration was read.
local IS_TEMPORARY = { busy = true, conflict = true }

-- Adds the new member to the cluster.
local function add_member(args, context)
  local operator = context.raft.admin(args.admin)
  local ends = core.now() + quantity.duration(args.timeout)
  while true do
    local ok, now, code = operator:members()
    if not ok then
      return context:fail(now, code)
    end
    local sets = with_new(now, args)
    local left = math.max(ends - core.now(), 1)
    local added, result, why, detail = operator:set {
      voters = sets.voters, learners = sets.learners, expected = now.index,
      timeout = ("%.0fus"):format(left) }
    if added or not IS_TEMPORARY[why] or core.now() + RETRY_US > ends then
      return context:finish(added, result, why, detail)
    end
    core.poll({}, {}, RETRY_US)
  end
end

---@type raft.cli.Run
function command.run(console, args, context)
  local ok, message, code = context.raft.join { id = args.id, dir = args.dir,
    to = args.to, tls = args.tls, listen = args.listen }
  if not ok and not (args.admin and rejoin.is_repeat(args)) then
    return context:fail(message, code)
  elseif args.admin then
    return add_member(args, context)
  end
  console.out(json.encode { dir = args.dir, id = args.id } .. "\n")
  return 0
end

return command
