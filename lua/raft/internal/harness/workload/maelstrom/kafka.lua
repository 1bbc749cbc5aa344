-- SPDX-License-Identifier: MIT
--
-- kafka.lua - the workload kafka: logs with offsets, which may have gaps. A
-- poll or a committed offset may be outdated, but must not pass over a message.

local core = require "raft.core"
local judges = require "raft.internal.harness.workload.judge"
local objects = require "raft.internal.checker.promises.objects"
local ordered = require "raft.ordered"

local kafka = {
  fields = { send = "offset", poll = "msgs",
    list_committed_offsets = "offsets" },
  model = { looks = { poll = true, list_committed_offsets = true } } }

-- ---- clients ---------------------------------------------------------------

local function is_offset(value)
  return type(value) == "number" and value % 1 == 0
end

local function each_is(key_type, fits)
  return function(all)
    for key, one in pairs(type(all) == "table" and all or { false }) do
      if type(key) ~= key_type or not fits(one) then
        return false
      end
    end
    return true
  end
end

local function field(name, fits, form)
  return function(answer)
    local value = answer[name] or core.map {}
    return value, not fits(value) and ('"%s": %s'):format(name, form) or nil
  end
end

kafka.seen = {
  send = field("offset", is_offset, "OFFSET"),
  list_committed_offsets = field("offsets", each_is("string", is_offset),
    "{KEY: OFFSET}"),
  poll = field("msgs", each_is("string", each_is("number", function(pair)
    return type(pair) == "table" and is_offset(pair[1]) and pair[2] ~= nil
  end)), "{KEY: [[OFFSET, MESSAGE]]}"),
}

-- New messages move own.positions on, and their commit becomes own.follow_up.
local function poll(client_state)
  local from, last = {}, {}
  for key, offset in pairs(client_state.positions) do
    from[key] = offset
  end
  local function on_ok(lists)
    for key, list in pairs(lists) do
      if list[1] and from[key] and list[#list][1] >= from[key] then
        last[key], client_state.positions[key] = list[#list][1],
          list[#list][1] + 1
      end
    end
    client_state.follow_up = next(last) and { f = "commit_offsets",
      value = last, command = { type = "commit_offsets", offsets = last } }
  end
  return { f = "poll", value = from, is_read = true, on_ok = on_ok,
    command = { type = "poll", offsets = from } }
end

function kafka.generate(draw, run, o, client_state)
  local commit = client_state.follow_up
  if commit then
    client_state.follow_up = nil
    return commit
  elseif not client_state.positions or draw(8) == 1 then
    local before = client_state.positions or {}
    client_state.positions = {}
    for _ = 1, draw(4) do
      local key = ("%d"):format(run:fresh_key(draw, o) - 1)
      client_state.positions[key] = before[key] or 0
    end
    local keys = ordered.keys(client_state.positions)
    return { f = "list_committed_offsets", value = keys, is_read = true,
      command = { type = "list_committed_offsets", keys = keys } }
  elseif draw(2) == 1 then
    return poll(client_state)
  end
  local key = ("%d"):format(run:fresh_key(draw, o, true) - 1)
  local value = run:unique()
  local function on_ok(offset)
    run.unread[key] = math.max(run.unread[key] or offset, offset)
  end
  return { f = "send", key = key, value = value, on_ok = on_ok,
    command = { type = "send", key = key, msg = value } }
end

-- The members share the work: each starts at another key, and leaves out those
-- that were read to their end. No correct log has more than run.last messages.
function kafka.final(perform, run, share)
  local keys = ordered.keys(run.unread)
  for i = 1, #keys do
    local key = keys[(i + math.floor(share * #keys)) % #keys + 1]
    local client_state = { positions = { [key] = 0 } }
    for _ = 1, run.unread[key] and run.last or 0 do
      if not perform(poll(client_state)) then
        return
      elseif client_state.positions[key] > (run.unread[key] or -1) then
        run.unread[key] = nil
        break
      elseif not client_state.follow_up then
        break
      end
    end
  end
end

-- ---- the judge -------------------------------------------------------------

-- In the functions below, a log has its entries { offset, value, op } by offset
-- in 'at' and by value in 'of'. They return a fault's text and its operations.
-- An entry gets 'is_kept' if a final poll has it, and 'missed_by' if one ends
-- before it. One member that has it is enough, since the others may be late.

local function place(log, op, offset, value)
  local send, other = log.sends[value], log.at[offset] or log.of[value]
  if not send or send.call > op.finish then
    return "a poll has a message that nobody has sent there", op
  elseif other and other.value ~= value then
    return "two messages have the same offset", other.op, op
  elseif other and other.offset ~= offset then
    return "one message has two offsets", other.op, op
  end
  log.at[offset] = other or { offset = offset, value = value, op = op }
  log.of[value] = log.at[offset]
end

local function check_poll(log, op, from, list)
  local at = 1
  for _, offset in ipairs(log.offsets) do
    local entry, got = log.at[offset], list[at] and list[at][1]
    if offset >= from and got == offset then
      at = at + 1
      entry.is_kept = entry.is_kept or objects.is_final(op.process)
    elseif offset >= from and got and got > offset then
      return "a poll has passed over a message", entry.op, op
    elseif offset >= from and not got and at == 1
           and objects.is_final(op.process) then
      entry.missed_by = op
    end
  end
  if list[at] then
    return "a poll goes back to an earlier offset", op
  end
end

local function check_log(key, log)
  local latest = {} -- the last send of each process
  for _, op in ipairs(log) do
    local before = op.f == "send" and latest[op.process]
    for _, pair in ipairs(op.f == "send" and { { op.output, op.input } }
                          or op.f == "poll" and op.output[key] or {}) do
      local text, one, other = place(log, op, pair[1], pair[2])
      if text then
        return text, one, other
      end
    end
    if before and before.output > op.output then
      return "a client's later message has a lower offset", before, op
    end
    if op.f == "send" then
      latest[op.process] = op
    end
  end
  log.offsets = ordered.keys(log.at)
  for _, op in ipairs(log) do
    if op.f == "poll" then
      local text, one, other = check_poll(log, op, op.input[key],
        op.output[key] or {})
      if text then
        return text, one, other
      end
    elseif op.f ~= "send" and op.output[key] > log.committed + 1 then
      return "an offset counts as committed that no client has committed", op
    end
  end
end

function kafka.judge(history)
  local logs = {}
  for _, op in ipairs(history.operations) do
    local keys = op.f == "send" and { [op.key] = true }
      or op.f == "list_committed_offsets" and (op.output or {}) or op.input
    for key in pairs(keys) do
      local log = logs[key] or { sends = {}, at = {}, of = {}, committed = 0 }
      logs[key] = log
      if op.f == "commit_offsets" then -- one that fails may do some keys
        log.committed = math.max(log.committed, op.input[key])
      elseif op.outcome == "ok" then
        log[#log + 1] = op
      end
      if op.f == "send" and op.outcome ~= "fail" then
        log.sends[op.input] = op
      end
    end
  end
  for key, log in ordered.pairs(logs) do
    local text, one, other = check_log(key, log)
    if text then
      return false, ("key %s: %s"):format(key, text),
        judges.pointing_at(text, one, other)
    end
  end
  for key, log in ordered.pairs(logs) do
    for _, entry in ordered.pairs(log.at) do
      if entry.missed_by and not entry.is_kept then
        local detail = judges.pointing_at("missing", entry.op, entry.missed_by)
        detail.is_liveness = true
        return false, ("key %s: a message is missing in the end"):format(key),
          detail
      end
    end
  end
  return true
end

return kafka
