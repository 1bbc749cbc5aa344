-- SPDX-License-Identifier: MIT
--
-- errors.lua - generates the page of error codes: texts/errors.md, with the
-- facts of raft.errors, of the HTTP server and of the service library.

local input = require "raft.internal.support.input"
local raft = require "raft"
local sections = require "scripts.lib.reference.sections"
local shell = require "raft.internal.support.shell"

local errors = {}

-- Only clients make these codes, so no HTTP response has them.
local OF_CLIENTS = { not_representable = true, unreachable = true }
-- This code counts as a refusal, but it only ever stops a member.
local NO_ANSWER = "diverged"

-- Reads the cases of status_of_error, which Lua cannot call. The result leaves
-- out the codes that get the status of an internal error.
local function http_statuses()
  local source = assert(input.read "core/uv/http/server/response.c")
  local cases, of_refusal = source:match("status_of_error %(int error%)(.-)"
    .. "default: return raft_error_is_refusal %(error%) %? (%d+)")
  assert(cases, "status_of_error has changed its form")
  local statuses = {}
  for code, row in pairs(raft.errors) do
    if row.is_refusal then
      statuses[code] = of_refusal
    end
  end
  for labels, status in cases:gmatch "(.-)return (%d+);" do
    for symbol in labels:gmatch "case RAFT_E([%u_]+):" do
      assert(raft.errors[symbol:lower()], "no code is named like " .. symbol)
      statuses[symbol:lower()] = status
    end
  end
  for code in pairs(OF_CLIENTS) do
    statuses[code] = nil
  end
  return statuses
end

-- The codes of services have no list: each stands in its calls of refuse().
local function service_codes()
  local pipe = shell.open("cd lua/raft && grep -rhv '^ *--' service* records*"
    .. " arguments* callers*")
  local codes = {}
  for code in pipe:read "*a":gmatch 'refuse%(%s*"([%w_]+)"' do
    codes[code] = true
  end
  pipe:close()
  codes.indexing = true -- running.refuse_indexing keeps its text
  return codes
end

local function facts_of(row, status)
  local text = ("Number %d."):format(row.number)
  if status then
    text = text .. " HTTP status " .. status .. "."
  end
  if row.is_refusal then
    text = text .. " **The command was not applied.**"
  end
  return text
end

---@return table<string, string>
function errors.pages()
  local statuses, facts = http_statuses(), {}
  for code in pairs(service_codes()) do
    facts[code] = "HTTP status " .. statuses.apply_failed .. "."
  end
  for code, row in pairs(raft.errors) do
    facts[code] = facts_of(row, statuses[code])
  end
  facts[NO_ANSWER] = facts_of { number = raft.errors[NO_ANSWER].number }
  facts.incomplete = "Only an erasure of the history has this code."
  local text = assert(input.read "scripts/lib/reference/texts/errors.md")
  return { ["docs/reference/errors.md"] = sections.fill(text, facts) }
end

return errors
