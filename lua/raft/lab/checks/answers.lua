-- SPDX-License-Identifier: MIT
--
-- answers.lua - checks that a leader skips no request when it answers.
--
-- A correct leader may apply its entries slowly, forget a request that has
-- waited long, and keep only one request of a client. So a request counts only
-- if it is its client's latest, and a later entry was answered soon after it.
-- Only stage 5 is judged: later, slow disks can delay an answer for any time.

local on = {}

local SOON_US = 200000
local GRACE_US = 100000 -- for answers that leave out of order

local function note_request(run, member, request)
  local latest = run.kept.latest_requests or {}
  local previous, last = latest[request.client], member.log[#member.log]
  run.kept.latest_requests = latest
  if previous then
    previous.is_open = false
  end
  if previous and previous.request.sequence >= request.sequence then
    return
  end
  local call = { request = request, index = #member.log,
    ends = run.now + SOON_US }
  latest[request.client] = call
  if member.role == "leader" and member.changed and last
     and last.print == run.print(request.command) then
    call.is_open = true
    table.insert(member.own.calls, call)
  end
end

function on.turn(run, member, event)
  local own = member.own
  if member.role ~= "leader" or not own.calls then
    own.calls = {}
  end
  while own.calls[1] and run.now > own.calls[1].ends do
    local call = table.remove(own.calls, 1)
    if call.is_open and call.overtaken_by then
      run:report("answer_each_request", member, "has answered the request of"
        .. " entry %d, but not that of entry %d, which is committed too",
        call.overtaken_by, call.index)
    end
  end
  if run.stage == 5 and event.request and event.request.client then
    note_request(run, member, event.request)
  end
end

function on.reply(run, member, event)
  local call = (run.kept.latest_requests or {})[event.request.client]
  if not (call and call.is_open and call.request == event.request) then
    return
  end
  call.is_open = false
  for _, other in ipairs(member.own.calls) do
    if other.index < call.index and call.index <= member.commit
       and run.now <= other.ends and not other.overtaken_by then
      other.overtaken_by, other.ends = call.index, run.now + GRACE_US
    end
  end
end

on.refuse, on.give_up, on.fail = on.reply, on.reply, on.reply

return { stage = 5, on = on }
