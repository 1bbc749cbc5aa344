-- SPDX-License-Identifier: MIT
--
-- moves.lua - steps that the scripts of stages 6 to 10 share: questions to the
-- store, and power losses at chosen moments.

local json = require "raft.internal.support.json"

local moves = {}

--- Has a leader commit a command, and waits for the answer.
---@param s LabScript
---@param id integer
---@param command table
---@return any result
function moves.ask(s, id, command)
  local ok, result = s:request(id, command, "3s"):try()
  s:expect(ok, "answer_clients", id, ("leads a majority, but does not answer %s"
    .. " within 3 s"):format(json.encode(command)))
  return result
end

--- Reads the key "x" from a leader, and blames a rule for any other value.
---@param s LabScript
---@param id integer
---@param wanted any
---@param rule string
function moves.expect_x(s, id, wanted, rule)
  local value = moves.ask(s, id, { "get", "x" })
  s:expect(value == wanted, rule, id, ("answers that x is %s, but the committed"
    .. " commands give %s"):format(json.encode(value), json.encode(wanted)))
end

--- Has a leader add or remove a voter, after a command of its own term.
---@param s LabScript
---@param id integer
---@param verb "add_voter"|"remove_voter"
---@param voter integer
function moves.change(s, id, verb, voter)
  moves.ask(s, id, { "set", "x", voter })
  moves.ask(s, id, { verb, voter })
end

--- Restarts members without the writes that they have not synced.
---@param s LabScript
---@param ids integer[]
function moves.reboot(s, ids)
  for _, id in ipairs(ids) do
    s:crash(id)
    s.cluster:restart(id)
  end
end

--- The sim_options for moves.flicker: a write or a sync takes one microsecond.
moves.INSTANT_DISK = { write_us = 0, sync_min_us = 0, sync_max_us = 0 }

local MESSAGES_MAX = 40 -- a few for each write

local function durable_part(s, id)
  local member = s:member(id)
  return table.concat({ member.term, member.vote or 0, member.base,
    member.last }, " ")
end

--- Lets a follower catch up, but ends its process after each of its writes. If
--- a restart shows no effect of a write, the next attempt may write one more.
---@param s LabScript
---@param id integer
---@param is_done fun(): boolean
function moves.flicker(s, id, is_done)
  local cluster, inbox, writes = s.cluster, s:hold { to = id }, 1
  for _ = 1, MESSAGES_MAX do
    local before = durable_part(s, id)
    s.handle:deliver_message(inbox:await(#inbox + 1).number)
    cluster:sleep(writes .. "us")
    if durable_part(s, id) ~= before then
      cluster:kill(id)
      cluster:restart(id)
      writes = durable_part(s, id) == before and writes + 1 or 1
    end
    if is_done() then
      break
    end
  end
  inbox:stop()
end

return moves
