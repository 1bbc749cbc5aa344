-- SPDX-License-Identifier: MIT
--
-- message.lua - a message as a film shows it (FilmMessage).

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
---@param made FilmMessage
---@param item table of the kind "message"
function message.fill(made, item)
  local fields = made.fields
  made.kind, made.term = KINDS[item.kind] or "other", item.term or made.term
  for _, field in ipairs(FIELDS) do
    fields[#fields + 1] = item[field[1]]
      and { field[2], ("%d"):format(item[field[1]]) }
  end
  if item.ok then
    made.ok = item.ok == 1
    fields[#fields + 1] = { made.kind == "append_result" and "accepted"
      or "granted", made.ok and "yes" or "no" }
  elseif item.terms and #item.terms == 0 then
    made.kind = "heartbeat"
  elseif item.terms then
    made.entries = {}
    for i, term in ipairs(item.terms) do
      made.entries[i] = { index = item.previous + i, term = term }
    end
    fields[#fields + 1] = { "carries",
      words.entries(item.previous + 1, item.previous + #item.terms) }
  end
  made.quiet = made.kind == "heartbeat" or made.kind == "other" or nil
end

--- Adds the contents of a program's message.
---@param made FilmMessage
---@param label string such as "append commit=3 entries=0"
function message.fill_from_label(made, label)
  local kind, rest = label:match "^(%S*)(.*)$"
  local values = {}
  for part in rest:gsub(" ([%w_]+=)", "\n%1"):gmatch "[^\n]+" do
    local name, text = part:match "^([%w_]+)=(.*)$"
    made.fields[#made.fields + 1] = { name or "text", text or part }
    values[name or ""] = text
  end
  local verdict = values.granted or values.success
  made.kind = kind
  made.term = (values.term or ""):find "^%d%d?%d?%d?%d?%d?$"
    and tonumber(values.term) or made.term
  if verdict then
    made.ok = verdict == "yes"
  end
  if kind == "append" and values.entries == "0" or kind == "heartbeat" then
    made.kind, made.quiet = "heartbeat", true
  end
end

--- Names a message in a sentence: "vote request from 1 to 2".
---@param one FilmMessage
---@return string
function message.name(one)
  return ("%s from %d to %d"):format(NOUNS[one.kind] or one.kind, one.from,
    one.to)
end

return message
