-- SPDX-License-Identifier: MIT
--
-- period.lua - luaraft lock --every: claims the present period of a lock's name
-- (raft/services/lock/periods.lua).

local json = require "raft.internal.support.json"
local options = require "raft.internal.support.options"
local steps = require "raft.internal.client.common.steps"
local tasks = require "raft.internal.client.common.task"

local period = {}

local TIMES = { timeout = { "duration", min = 1 },
  wait = { "duration", default = "3650d" } }

local function random_id()
  local file = assert(io.open("/dev/urandom", "rb"))
  local bytes = file:read(12)
  file:close()
  return (bytes:gsub(".", function(byte)
    return ("%02x"):format(byte:byte())
  end))
end

--- Starts the claim, which waits through an outage. It may be sent twice; the
-- id keeps the second from losing against the first.
---@param client raft.Client
---@param args table the parsed command line
---@return raft.Call call its result is the answer of claim_period
---@return string id
function period.claim(client, args)
  local id = random_id()
  local o = options.check("luaraft lock",
    { wait = args.wait, timeout = args.timeout }, TIMES)
  return tasks.start(client, nil, function(task)
    local ok, answer, code = steps.propose(task,
      { "claim_period", args.name, args.owner, args.every, id },
      { is_lock = true, wait = o.wait, timeout = o.timeout })
    if code == "apply_failed"
       or ok and not (type(answer) == "table" and answer.period) then
      return nil, "expected a service whose locks have periods; luaraft upgrade"
        .. " gives a service the installed library", "unsupported"
    end
    return ok, answer, code
  end), id
end

--- Gives back a period whose command was not started, if the cluster answers
-- within a second.
---@param client raft.Client
---@param name string
---@param id string
function period.give_back(client, name, id)
  client:propose({ "forget_period", name, id }, { timeout = "1s" })
end

--- Says who has won a period.
---@param name string
---@param claim table
---@return string
function period.describe(name, claim)
  return ("skipped: %s has claimed this period of %s at %s"):format(
    json.encode(claim.owner), json.encode(name),
    os.date("!%Y-%m-%dT%H:%M:%SZ", math.floor(claim.time / 1e6)))
end

return period
