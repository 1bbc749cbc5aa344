-- SPDX-License-Identifier: MIT
--
-- stores.lua - checks that a follower writes and syncs between receiving an
-- entry for the first time and acknowledging it.
--
-- The form of the stored values is the program's own. So only a restart shows
-- whether they are the right ones (restarts.lua).

local on = {}

-- 'needs' says for each entry how many of the member's writes must be synced.
local function disk_of(member)
  member.kept.disk = member.kept.disk or { writes = 0, synced = 0, needs = {} }
  return member.kept.disk
end

local function note(disk, index, entry, writes)
  local key = ("%d %d"):format(index, entry.term)
  disk.needs[key] = disk.needs[key] or writes
  return disk.needs[key]
end

function on.turn(_, member, event)
  local disk, message = disk_of(member), event.message
  if event.input == "start" then
    disk.synced = disk.writes
  elseif message and message.type == "append" then
    for i, entry in ipairs(message.entries) do
      note(disk, message.prev_index + i, entry, disk.writes + 1)
    end
  end
  for index = member.changed or math.huge, #member.log do
    note(disk, index, member.log[index], 0) -- it came in no append
  end
end

function on.store(_, member)
  disk_of(member).writes = disk_of(member).writes + 1
end

function on.sync(_, member)
  disk_of(member).synced = disk_of(member).writes
end

function on.send(run, member, event)
  local disk, message = disk_of(member), event.message
  if message.type ~= "append_result" or not message.success
     or message.term ~= member.term or not member.log[message.match] then
    return
  end
  local needed = note(disk, message.match, member.log[message.match], 0)
  if disk.synced < needed then
    run:report("log_survives_restart", member, "acknowledges entry %d, but has"
      .. " %s nothing since it received that entry", message.match,
      disk.writes < needed and "stored" or "synced")
  end
end

return { stage = 6, on = on }
