-- SPDX-License-Identifier: MIT
--
-- clients.lua - checks the answers that clients get.
--
-- Before stage 7 no two commands are equal, so a command identifies its
-- request. From then on, the client and the sequence number do.

local json = require "raft.internal.support.json"

local on = {}

---@return any
local function key_of(run, one)
  if run.stage < 7 then
    return run.print(one.command)
  end
  return one.client and tostring(one.client) .. " " .. tostring(one.sequence)
end

---@return table calls
local function calls_of(run)
  local calls = run.kept.calls
  if not calls then
    calls = { by_request = {}, committed = {}, refused = {}, seen = 0,
      answers = {} }
    run.kept.calls = calls
  end
  return calls
end

local function check_refused(run, entry)
  if entry and entry.refused_by then
    run:report("refuse_without_effect", entry.refused_by, "has refused the"
      .. " command %s, which it had appended and which is committed",
      json.encode(entry.source.command))
  end
end

function on.turn(run, member, event)
  local calls, request = calls_of(run), event.request
  for index = calls.seen + 1, #run.chosen do
    local entry = run.chosen[index] ---@type LabEntry
    local key = key_of(run, entry.source) or false
    calls.committed[key] = calls.committed[key] or index
    check_refused(run, calls.refused[index .. " " .. entry.term])
  end
  calls.seen = #run.chosen
  if member.base > member.before.commit
     or event.input == "start" and member.base > 0 then
    member.own.restored = member.base -- its store comes from a snapshot
  end
  if request then
    local index = member.changed and #member.log
    calls.by_request[request] = { chosen = #run.chosen, index = index,
      entry = member.log[index or 0], key = key_of(run, request) }
  end
end

function on.refuse(run, member, event)
  local calls = calls_of(run)
  local call = calls.by_request[event.request]
  if call.entry and not event.request.is_query then
    local refused = { refused_by = member, source = call.entry.source }
    calls.refused[call.index .. " " .. call.entry.term] = refused
    check_refused(run, run.is_same(run.chosen[call.index], call.entry)
      and refused)
  end
end

-- The member that answers need not have the entry: it may have forwarded the
-- request to its leader.
local function is_appended(run, print)
  for _, leader in pairs(run.leaders) do
    for index = #leader.log, 1, -1 do
      if leader.log[index].print == print then
        return true
      end
    end
  end
  return false
end

-- A leader may answer at once if the voters are as a command wants them.
local function is_fulfilled(run, command)
  local is_voter = false
  for _, id in ipairs((run:voters(run.chosen, #run.chosen))) do
    is_voter = is_voter or id == command[2]
  end
  return command[1] == (is_voter and "add_voter" or "remove_voter")
end

-- Returns whether the client has sent a later command, which is committed. Then
-- nobody waits for the answer.
local function is_outdated(calls, request)
  for later = request.sequence + 1, request.sequence + 20 do
    if calls.committed[request.client .. " " .. later] then
      return true
    end
  end
  return false
end

function on.reply(run, member, event)
  local calls, request = calls_of(run), event.request
  local call, command = calls.by_request[request], request.command
  run.kept.answered_at = run.now
  calls.answers[#calls.answers + 1] = { member = member, time = run.now,
    request = request, result = event.result, first = call.chosen,
    last = #run.chosen, commit = member.commit,
    restored = member.own.restored,
    index = not request.is_query and calls.committed[call.key] }
  if request.is_query then
    return
  elseif run.stage < 5 then
    if not is_appended(run, call.key) then
      run:report("append_commands", member, "answers the command %s, which is"
        .. " in no leader's log", json.encode(command))
    end
  elseif not (calls.committed[call.key] or is_fulfilled(run, command)
              or is_outdated(calls, request)) then
    run:report("answer_after_commit", member, "answers the command %s, but no"
      .. " committed entry has %s", json.encode(command), run.stage < 7 and "it"
      or ("client = %d and sequence = %d"):format(request.client,
        request.sequence))
  end
end

-- ---- wrong results ----------------------------------------------------------

-- Applies the committed commands for one key. Returns the value after each
-- index, the results of "cas", and the indexes of repeated commands. These are
-- skipped, unless is_applied(index).
local function replay(run, key, is_applied)
  local values, results, repeats, sequences = {}, {}, {}, {}
  for index, entry in ipairs(run.chosen) do
    local source, value = entry.source, values[index - 1]
    local command = source.command
    local is_repeat = source.client
      and source.sequence <= (sequences[source.client] or -1)
    if source.client and not is_repeat then
      sequences[source.client] = source.sequence
    end
    if type(command) == "table" and command[2] == key then
      repeats[#repeats + 1] = is_repeat and index or nil
      if is_repeat and not is_applied(index) then -- luacheck: ignore
      elseif command[1] == "set" then
        value = command[3]
      elseif command[1] == "append" then
        value = (value or "") .. command[3]
      elseif command[1] == "cas" then
        results[index] = value == command[3]
        value = results[index] and command[4] or value
      end
    end
    values[index] = value
  end
  return { values = values, results = results, repeats = repeats }
end

local function explains(run, outcome, answer)
  if answer.request.is_query then
    for index = answer.first, answer.last do
      if outcome.values[index] == answer.result then
        return true
      end
    end
    return false
  end
  for index = answer.index, answer.last do
    local source = run.chosen[index].source
    if outcome.results[index] == answer.result
       and source.client == answer.request.client
       and source.sequence == answer.request.sequence then
      return true
    end
  end
  return false
end

-- Returns a repeated command that explains an answer if it is applied again.
local function culprit_of(run, right, answer)
  local key, repeats = answer.request.command[2], right.repeats
  for i = 1, repeats[1] and #repeats + 1 or 0 do -- each alone, then all
    if explains(run, replay(run, key, function(index)
      return index == (repeats[i] or index)
    end), answer) then
      return repeats[i] or repeats[1]
    end
  end
end

local function report_answer(run, right, answer)
  local member, command = answer.member, answer.request.command
  local said = ("answers %s with %s"):format(json.encode(command),
    json.encode(answer.result))
  local culprit = culprit_of(run, right, answer)
  run.now = answer.time
  if answer.request.is_query and answer.commit < answer.first
     and right.values[answer.commit] == answer.result then
    run:report("read_latest", member, "%s from its state at index %d, although"
      .. " entry %d was committed before the read arrived", said, answer.commit,
      answer.first)
  elseif culprit then
    run:report("apply_once", member, "%s, as if it had applied entry %d, which"
      .. " repeats the command %s", said, culprit,
      json.encode(run.chosen[culprit].source.command))
  else
    local wanted = right.results[answer.index]
    if answer.request.is_query then
      wanted = right.values[answer.last]
    end
    said = said .. ", but the committed commands give " .. json.encode(wanted)
    if answer.restored then
      run:report("snapshot_holds_state", member, "%s. Its store comes from a"
        .. " snapshot up to index %d", said, answer.restored)
    else
      run:report("apply_in_order", member, "%s", said)
    end
  end
end

-- Finds the first answer that the committed log does not explain.
function on.answer(run)
  local calls, by_key = calls_of(run), {}
  for _, answer in ipairs(calls.answers) do
    local request = answer.request
    local verb, key = request.command[1], request.command[2]
    if verb == "get" or verb == "cas" and answer.index
       and (calls.committed[request.client .. " " .. request.sequence + 1]
         or math.huge) > answer.last then
      by_key[key] = by_key[key] or replay(run, key, function() end)
      if not explains(run, by_key[key], answer) then
        return report_answer(run, by_key[key], answer)
      end
    end
  end
end

return { stage = 3, on = on }
