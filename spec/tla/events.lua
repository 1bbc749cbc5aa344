-- SPDX-License-Identifier: MIT
--
-- events.lua - converts the engine's trace records to the events of a program
-- (docs/reference/programs.md), which raft.lab.monitor and steps.lua read.
--
-- Records name only the indexes of entries. A leader's new entries get its
-- term, and a follower's the terms that they have in its leader's log.
--
-- The engine holds an answer back until its disk has synced, and handles other
-- messages meanwhile. Such an answer becomes part of the turn of its request,
-- as if the network had delayed it. An answer that never leaves is no event.

local REQUEST_OF = { vote_result = "vote", append_result = "append" }

local function copy(table_, last)
  local new = {}
  for key, value in pairs(table_) do
    new[key] = (not last or key <= last) and value or nil
  end
  return new
end

local function entry_of(term, index)
  return { term = term, command = term .. "/" .. index }
end

local function message_of(run, fields)
  local message = { type = fields.kind, term = fields.term }
  if fields.kind == "vote" then
    message.last_index, message.last_term = fields.a, fields.b
  elseif fields.kind == "vote_result" then
    message.granted = fields.a == 1
  elseif fields.kind == "append_result" then
    message.success, message.match = fields.a == 0, fields.b
  elseif fields.kind == "append" then
    local log = run.led[fields.term]
    message.prev_index, message.commit, message.entries = fields.a, fields.c, {}
    message.prev_term = log[fields.a] and log[fields.a].term or 0
    for i = 1, fields.b do
      message.entries[i] = log[fields.a + i]
    end
  end
  return message
end

local function begin_turn(run, record, input, state)
  local id = record.member
  local turn = { kind = "turn", id = id, time = record.time, input = input,
    state = state or copy(run.latest[id].state), sends = {} }
  run.turns[#run.turns + 1], run.latest[id] = turn, turn
  return turn
end

-- Returns the turn to which a record belongs. Only a message leaves a record
-- when a turn begins, so all other turns count as those of a timer.
local function turn_of(run, record)
  local turn = run.latest[record.member]
  if turn == run.turns[#run.turns] and turn.time == record.time
     and turn.input ~= "start" then
    return turn
  end
  return begin_turn(run, record, "timer")
end

local function id_or_nil(id)
  return id ~= 0 and id or nil
end

local on = {}

on["replica.opened"] = function(run, record, fields)
  local log = {}
  for index = 1, fields.last do
    log[index] = entry_of(record.log[index], index)
  end
  run.requests[record.member] = {}
  begin_turn(run, record, "start", { term = record.term, role = "follower",
    vote = id_or_nil(fields.vote), log = log, commit = 0 })
end

on["raft.receive"] = function(run, record, fields)
  local turn = begin_turn(run, record, "message")
  turn.from, turn.message = fields.from, message_of(run, fields)
  if fields.term >= record.term then
    run.requests[turn.id][fields.kind .. fields.term .. " " .. turn.from] = turn
  end
end

on["raft.send"] = function(run, record, fields)
  local request = REQUEST_OF[fields.kind]
  local turn = request
    and run.requests[record.member][request .. fields.term .. " " .. fields.to]
    or turn_of(run, record)
  turn.sends[#turn.sends + 1] = { kind = "send", id = turn.id, time = turn.time,
    to = fields.to, message = message_of(run, fields) }
end

on["raft.role"] = function(run, record, fields)
  local state = turn_of(run, record).state
  if fields.to == "candidate" then
    state.vote = record.member
  elseif record.term ~= state.term then
    state.vote = nil
  end
  state.term, state.role = record.term, fields.to
end

on["raft.vote"] = function(run, record, fields)
  local turn = turn_of(run, record)
  if fields.granted and turn.message.type == "vote" then -- not a pre-vote
    turn.state.vote = fields["for"]
  end
end

on["raft.truncate"] = function(run, record, fields)
  local state = turn_of(run, record).state
  state.log = copy(state.log, fields.from - 1)
end

on["raft.append"] = function(run, record, fields)
  local turn = turn_of(run, record)
  local state = turn.state
  local leads = state.role == "leader"
  state.log = copy(state.log)
  for index = fields.first, fields.first + fields.count - 1 do
    state.log[index] = leads and entry_of(state.term, index)
      or run.led[turn.message.term][index]
  end
  if leads then
    run.led[state.term] = state.log
  end
end

on["raft.commit"] = function(run, record, fields)
  turn_of(run, record).state.commit = fields.index
end

--- Converts the records of one run.
---@param records table[] as runs.record returns them
---@return ProgramEvent[]
return function(records)
  local run = { turns = {}, latest = {}, requests = {}, led = {} }
  for _, record in ipairs(records) do
    if on[record.kind] then
      on[record.kind](run, record, record.fields)
    end
  end
  local events = {}
  for _, turn in ipairs(run.turns) do
    events[#events + 1] = turn
    for _, send in ipairs(turn.sends) do
      events[#events + 1] = send
    end
  end
  return events
end
