-- SPDX-License-Identifier: MIT
--
-- challenges.lua - tasks for a player, each with a judge.

local member = require "raft.internal.harness.report.frames.member"
local words = require "raft.internal.harness.report.frames.words"

---@class PlayChallenge
---@field name string
---@field title string
---@field goal string
---@field hint string
---@field sim_options table? of the simulator
---@field has_operator true? the player may change the members and the leader
---@field refuse (fun(kind: string, command: any): string?)? says why a command
--- is not allowed
---@field judge fun(): fun(event: FrameEvent): string? makes the judge of a run,
--- which sees each event, and says how the goal was met

---@type PlayChallenge[]
local challenges = {}

local function add(challenge)
  challenges[#challenges + 1] = challenge
end

add {
  name = "step_down", title = "Make a leader step down",
  goal = "Make a leader become a follower without crashing it.",
  hint = "A leader gives up when it hears of a higher term, or when no majority"
    .. " answers it for a while.",
  judge = function()
    return function(event)
      for id, after in ipairs(event.after) do
        if event.before[id].role == "leader" and after.role == "follower" then
          return ("Member %d has stepped down, and its process never ended.")
            :format(id)
        end
      end
    end
  end,
}

add {
  name = "two_leaders", title = "Have two leaders at once",
  goal = "Make two running members believe at the same time that they lead.",
  hint = "A leader that hears nothing does not know that it was replaced. A"
    .. " paused one does not count.",
  sim_options = { check_quorum_us = 2000000 },
  judge = function()
    return function(event)
      local first
      for _, status in ipairs(event.after) do
        local leads = status.role == "leader" and status.state == "up"
        if leads and first then
          return ("Members %d and %d both lead, but in the terms %d and %d:"
            .. " only the later one can commit."):format(first.id, status.id,
            first.term, status.term)
        end
        first = leads and status or first
      end
    end
  end,
}

add {
  name = "behind", title = "Lose an election with an old log",
  goal = "Make a member refuse its vote or pre-vote because the candidate's log"
    .. " is behind its own.",
  hint = "Let one follower miss a command. Then see to it that the leader is"
    .. " gone, and that this follower's timer runs out first.",
  judge = function()
    return function(event)
      local vote = event.records["raft.vote"]
      if vote and vote.fields.reason == "the candidate's log is behind" then
        return ("Member %d has refused %d. This rule keeps committed entries in"
          .. " the log of every later leader."):format(vote.member,
          vote.fields["for"])
      end
    end
  end,
}

-- Returns whether the value that a read returned had been replaced by an
-- acknowledged write before the read began.
local function is_outdated(writes, read, value)
  local newest = 0 -- when the last of those writes began
  for _, write in ipairs(writes) do
    if write.key == read.key and (write.ended or math.huge) < read.began then
      newest = math.max(newest, write.began)
    end
  end
  for _, write in ipairs(writes) do
    if write.key == read.key and write.value == value and not write.has_failed
       and (write.ended or math.huge) > newest then
      return false
    end
  end
  return newest > 0
end

add {
  name = "stale_read", title = "Get a stale answer",
  goal = "Write a value and wait for the answer. Then make a read return an"
    .. " older value.",
  hint = "A stale read asks one member, which answers from its own state. Keep"
    .. " the write from that member.",
  -- The judge compares the texts of the playback, which are short.
  refuse = function(kind, command)
    return not words.value(command):find(kind == "write"
      and "^set [%w_]+ [%w_.-]+$" or "^get [%w_]+$")
      and "In this challenge, write with set KEY VALUE and read with get KEY,"
        .. " each a short word or a number." or nil
  end,
  judge = function()
    local calls, writes, clock = {}, {}, 0
    return function(event)
      for _, call in ipairs(event.frame.calls or {}) do
        local record = calls[call.id]
        clock = clock + 1
        if not record then
          local key, value = call.text:match "^%a+ (%S+) ?(.*)$"
          calls[call.id] = { key = key, began = clock,
            value = value }
          writes[#writes + 1] = call.kind == "write" and calls[call.id] or nil
        elseif call.kind == "write" then
          record.ended = call.outcome == "ok" and clock or nil
          record.has_failed = call.outcome == "fail"
        elseif call.outcome == "ok"
          and is_outdated(writes, record, (call.result:gsub('"', ""))) then
          return ("“%s” has returned %s, although a newer value had been"
            .. " acknowledged. A linear read never does."):format(call.text,
            call.result)
        end
      end
    end
  end,
}

add {
  name = "minority", title = "Commit with two of five",
  goal = "Send a command while three of the five members are down, and get it"
    .. " committed before any of them is back.",
  hint = "A majority is counted among the voters. Change them while you still"
    .. " can.",
  has_operator = true,
  judge = function()
    local sent = {} -- the calls since too few members have been running
    return function(event)
      local running = {}
      for id, status in ipairs(event.after) do
        running[#running + 1] = status.state ~= "down" and id or nil
      end
      sent = #running <= 2 and sent or {}
      for _, call in ipairs(event.frame.calls or {}) do
        if call.outcome == "ok" and sent[call.id] then
          return ("“%s” is committed with only %s running: a majority of the"
            .. " new voters."):format(call.text, words.list(running))
        end
        sent[call.id] = #running <= 2 and call.kind == "write"
      end
    end
  end,
}

-- Notes the entries that a member has just synced, if a majority now has them.
local function note_majorities(stored, members, before, after)
  for index = before.durable + 1, after.durable do
    local term, ids = member.term_at(after, index), {}
    for id, status in ipairs(members) do
      ids[#ids + 1] = status.durable >= index
        and member.term_at(status, index) == term and id or nil
    end
    if term and #ids * 2 > #members then
      stored[index] = stored[index] or {}
      table.insert(stored[index], { term = term, ids = ids })
    end
  end
end

add {
  name = "figure_8", title = "Discard an entry that a majority had stored",
  goal = "Get an entry onto the disks of three of the five members, and then"
    .. " make the cluster commit another entry at its index (Figure 8).",
  hint = "Let a command reach only one follower. Let another member win a term"
    .. " and write its first entry, but send it to nobody. Have the old entry"
    .. " copied to a third member, stop that leader before its own entry"
    .. " follows, and bring the other one back.",
  sim_options = { check_quorum_us = 2000000,
    limits = { append_entries = 1, inflight_messages = 1 } },
  judge = function()
    local stored = {} -- by index
    return function(event)
      for id, after in ipairs(event.after) do
        local before = event.before[id]
        note_majorities(stored, event.after, before, after)
        for index = before.commit + 1, after.commit do
          local term = member.term_at(after, index)
          for _, old in ipairs(term and stored[index] or {}) do
            if old.term ~= term then
              return ("Entry %d of term %d was on the disks of %s, yet an entry"
                .. " of term %d is committed in its place."):format(index,
                old.term, words.list(old.ids), term)
            end
          end
        end
      end
    end
  end,
}

return challenges
