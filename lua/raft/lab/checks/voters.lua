-- SPDX-License-Identifier: MIT
--
-- voters.lua - checks the rules of membership changes.

local on = {}

local function text_of(voters, added, removed)
  local set, ids = {}, {}
  for _, id in ipairs(voters) do
    set[id] = true
  end
  set[added or false], set[removed or false] = true, nil
  for id = 1, 15 do
    ids[#ids + 1] = set[id] and id or nil
  end
  return "{ " .. table.concat(ids, ", ") .. " }"
end

local function check_change(run, member, index)
  local log, command = member.log, member.log[index].source.command
  local verb = type(command) == "table" and command[1]
  local old, since = run:voters(log, index - 1)
  local wanted = text_of(old, verb == "add_voter" and command[2],
    verb == "remove_voter" and command[2])
  local new = text_of(run:voters(log, index), nil)
  local committed = log[member.commit]
  local listed = run:voters(log, index)
  if #listed > select(2, new:gsub("%d+", "")) then
    run:report("change_one_voter", member, "appends entry %d, which lists a"
      .. " voter twice: { %s }", index, table.concat(listed, ", "))
  elseif new ~= wanted then
    run:report("change_one_voter", member, "appends entry %d, after which the"
      .. " voters are %s; they were %s, and should be %s", index, new,
      text_of(old), wanted)
  elseif new == text_of(old) then
    return
  elseif since > member.commit
         and text_of(old) ~= text_of(run:voters(log, member.commit), nil) then
    run:report("one_change_at_a_time", member, "changes the voters to %s in"
      .. " entry %d, while the change to %s is not committed", new, index,
      text_of(old))
  elseif not committed or committed.term ~= member.term then
    run:report("commit_before_change", member, "changes the voters to %s in"
      .. " entry %d, before it has committed an entry of its term %d", new,
      index, member.term)
  end
end

function on.turn(run, member, event)
  if member.role == "leader" then
    for index = member.before.last + 1, #member.log do
      check_change(run, member, index)
    end
  end
  if member.changed or event.input == "start"
     or member.commit ~= member.before.commit then
    local shown = text_of(event.state.voters)
    local latest = text_of(run:voters(member.log, #member.log), nil)
    if shown ~= latest then
      run:report("latest_configuration", member, "has voters = %s, but the"
        .. " latest voters in its log are %s", shown, latest)
    end
  end
end

return { stage = 9, on = on }
