-- SPDX-License-Identifier: MIT
--
-- message.lua - a message as a playback shows it (FrameMessage).

local words = require "raft.internal.harness.report.frames.words"

local message = {}

-- By enum raft_message_kind and enum wire_message_kind.
local KINDS = { "pre_vote", "pre_vote_result", "vote", "vote_result", "append",
  "append_result", "timeout_now", "read", "read_result", [65] = "snapshot",
  [66] = "snapshot_result" }

local FIELDS = { { "term", "term" }, { "last", "last index" },
  { "last_term", "last term" }, { "previous", "previous index" },
  { "previous_term", "previous term" }, { "commit", "commit index" },
  { "match", "match index" }, { "rejected", "rejected index" } }

local NOUNS = { pre_vote = "pre-vote request", vote = "vote request",
  pre_vote_result = "answer to a pre-vote request", append = "append",
  vote_result = "answer to a vote request",
  append_result = "answer to an append" }

--- Adds the contents of a message of the engine.
---@param view FrameMessage
---@param item table of the kind "message"
function message.fill(view, item)
  local fields = view.fields
  view.kind, view.term = KINDS[item.kind] or "other", item.term or view.term
  for _, field in ipairs(FIELDS) do
    fields[#fields + 1] = item[field[1]]
      and { field[2], ("%d"):format(item[field[1]]) }
  end
  if item.ok then
    view.ok = item.ok == 1
    fields[#fields + 1] = { view.kind == "append_result" and "accepted"
      or "granted", view.ok and "yes" or "no" }
  elseif item.terms and #item.terms == 0 then
    view.kind = "heartbeat"
  elseif item.terms then
    view.entries = {}
    for i, term in ipairs(item.terms) do
      view.entries[i] = { index = item.previous + i, term = term }
    end
    fields[#fields + 1] = { "carries",
      words.entries(item.previous + 1, item.previous + #item.terms) }
  end
  view.quiet = view.kind == "heartbeat" or view.kind == "other" or nil
end

--- Adds the contents of a program's message.
---@param view FrameMessage
---@param label string such as "append commit=3 entries=0"
function message.fill_from_label(view, label)
  local kind, rest = label:match "^(%S*)(.*)$"
  local values = {}
  for part in rest:gsub(" ([%w_]+=)", "\n%1"):gmatch "[^\n]+" do
    local name, text = part:match "^([%w_]+)=(.*)$"
    view.fields[#view.fields + 1] = { name or "text", text or part }
    values[name or ""] = text
  end
  local verdict = values.granted or values.success
  view.kind = kind
  view.term = (values.term or ""):find "^%d%d?%d?%d?%d?%d?$"
    and tonumber(values.term) or view.term
  if verdict then
    view.ok = verdict == "yes"
  end
  if kind == "append" and values.entries == "0" or kind == "heartbeat" then
    view.kind, view.quiet = "heartbeat", true
  end
end

--- Names a message in a sentence: "vote request from 1 to 2".
---@param view FrameMessage
---@return string
function message.name(view)
  return ("%s from %d to %d"):format(NOUNS[view.kind] or view.kind, view.from,
    view.to)
end

return message
