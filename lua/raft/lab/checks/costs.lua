-- SPDX-License-Identifier: MIT
--
-- costs.lua - checks the bounds on logs, disks, syncs and messages. A scenario
-- states them in the program's options.

local on = {}

-- Heartbeats explain this many repeats of each entry, but no more.
local REPEATS_MAX = 3

local function count(run, name)
  run.kept[name] = (run.kept[name] or 0) + 1
end

function on.store(_, member, event)
  local sizes = member.kept.sizes or {}
  member.kept.sizes = sizes
  if event.value == nil then
    sizes[event.key] = nil
  else
    sizes[event.key] = event.size
  end
end

function on.sync(run)
  count(run, "syncs")
end

function on.send(run, member, event)
  local message = event.message
  count(run, "messages")
  if message.type ~= "append" then
    return
  end
  for i, entry in ipairs(message.entries) do
    local key = ("sent %d %d %d"):format(event.to, message.prev_index + i,
      entry.term)
    count(run, member.own[key] and "repeated_entries" or "new_entries")
    member.own[key] = true
  end
end

function on.reply(run)
  count(run, "replies")
end

local function check_space(run, member, most)
  local bytes = 0
  for _, size in pairs(member.kept.sizes or {}) do
    bytes = bytes + size
  end
  if member.commit - member.base > most.entries then
    run:report("discard_log", member, "ends with %d committed entries in its"
      .. " log; the bound is %d", member.commit - member.base, most.entries)
  elseif bytes > most.bytes then
    run:report("discard_log", member, "ends with %d bytes on its disk; the"
      .. " bound is %d", bytes, most.bytes)
  end
end

-- Returns a sentence if there were too many syncs or messages for each answer.
local function excess(run, name)
  local most, used = run.options.bounds[name], run.kept[name] or 0
  local replies = run.kept.replies or 1
  if most and used / replies > most then
    return ("The members need %d %s for %d answers: %.2f each, and the bound"
      .. " is %g"):format(used, name, replies, used / replies, most)
  end
end

local function check_shares(run)
  local syncs, messages = excess(run, "syncs"), excess(run, "messages")
  if syncs then
    run:report("share_syncs", nil, "%s", syncs)
  elseif messages then
    local new, repeated = run.kept.new_entries or 0,
      run.kept.repeated_entries or 0
    local rule = "share_messages"
    if repeated > REPEATS_MAX * new then
      rule = "send_entries_once"
    end
    run:report(rule, nil,
      "%s. Of the %d entries in their appends, %d had been sent to that"
      .. " follower before", messages, new + repeated, repeated)
  end
end

function on.finish(run)
  local most = run.options.bounds
  if not most then
    return
  elseif most.entries then
    for _, member in ipairs(run.members) do
      check_space(run, member, most)
    end
  end
  check_shares(run)
end

return { stage = 8, on = on }
