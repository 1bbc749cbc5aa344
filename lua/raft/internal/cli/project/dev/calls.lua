-- SPDX-License-Identifier: MIT
--
-- calls.lua - does what a typed line asks for, and shows the answer.

local advice = require "raft.machine.advice"
local checks = require "raft.internal.cli.project.dev.checks"
local core = require "raft.core"
local json = require "raft.internal.support.json"
local line = require "raft.machine.line"
local messages = require "raft.internal.support.messages"
local words = require "raft.internal.cli.project.dev.words"

local calls = {}

local WAIT = "24h" -- of a command that is not ready
local LOG_US = 30 * 1000 -- for what a call has printed to reach the logs
local MEANT = { exit = "quit", reset = ":reset", restart = "start" }

---@param session raft.dev.Session
local function is_plain(session)
  return not (session.handlers.command[1] or session.handlers.query[1])
end

---@param session raft.dev.Session
---@param label string which command this answers, if it is not the last line
local function show(session, label, ok, result, code, detail)
  local is_refused = detail and detail.refused
  if code == "apply_failed" and not is_refused then
    session.messages.answered = tostring(result)
    session.messages.traceback = nil
  end
  core.poll({}, {}, LOG_US)
  session.members:look()
  local text
  if ok then
    text = json.encode(result)
  elseif is_refused then
    text = ("refused (%s): %s"):format(code, result)
  elseif code == "apply_failed" then
    local logged = session.messages.traceback or ""
    text = "error: " .. advice.added_to(logged:find ", from " and logged
      or tostring(result))
  else
    text = ("failed (%s): %s"):format(code, result)
  end
  if ok or is_refused then
    session.terminal:say("%s%s", label, text)
  else
    session.terminal:fail("%s%s", label, text)
  end
end

-- Sends a command again, to wait in its line while the prompt goes on.
---@param session raft.dev.Session
local function wait(session, command, text)
  session.terminal:say "waiting; the answer will follow"
  session.waiting = session.waiting + 1
  local client = session.client
  client:propose(command, { wait = WAIT }, function(...)
    session.waiting = session.waiting - 1
    if not client.handle:is_closed() then
      show(session, text .. ": ", ...)
      checks.run(session)
    end
  end)
  client:step() -- sends it before the next line
end

---@param session raft.dev.Session
---@param name string
local function unknown(session, name)
  local names = {}
  for _, noun in ipairs { "command", "query" } do
    for _, handler in ipairs(session.handlers[noun]) do
      names[#names + 1] = handler.name
    end
  end
  local near = MEANT[name] or messages.nearest(name, names)
  session.terminal:fail("error: there is no %s; %s", name,
    near and ("did you mean %s?"):format(near) or "type help")
end

---@param session raft.dev.Session
---@param forced string? "command" or "query"
---@param text string
local function send(session, forced, text)
  session:ask_version() -- luaraft upgrade may have changed the handlers
  local name = line.name(text)
  local noun, handler = line.find_handler(session.handlers, name, forced)
  if not noun and session.handlers.closed then
    noun = session.handlers.closed[name] -- so that the user sees the refusal
  end
  local ok, value = line.parse(text, handler and handler.types)
  if not ok then
    return session.terminal:fail("error: %s", value)
  end
  if handler and not handler.takes_more and #value - 1 > #handler.parameters
  then
    session.terminal:fail("warning: %s has no parameter for %s; put a string"
      .. " with spaces in quotes", name,
      json.encode(value[#handler.parameters + 2]))
  end
  if not (forced or noun or is_plain(session)) then
    return unknown(session, type(name) == "string" and name or text)
  elseif not session.members:has_majority() then
    return session.terminal:fail "failed: no majority runs; type start"
  end
  session.members:leader() -- after a kill, a call could reach a dead connection
  if (forced or noun) == "query" then
    return show(session, "", session.client:query(value))
  end
  local is_done, result, code, detail = session.client:propose(value)
  if code == "not_ready" and handler and handler.has_guard then
    return wait(session, value, text)
  end
  show(session, "", is_done, result, code, detail)
  checks.run(session)
end

--- Runs a line.
---@param session raft.dev.Session
---@param typed string without spaces at its ends
function calls.run(session, typed)
  local sign, text = typed:match "^([!?:#]?)%s*(.*)$"
  local word, argument = text:match "^(%S*)%s*(.*)$"
  if sign == "#" or typed == "" then
    return
  elseif text == "" then
    words.help(session, "")
  elseif line.NOUNS[sign] then
    send(session, line.NOUNS[sign], text)
  elseif sign == ":" and not words[word] then
    session.terminal:fail("error: there is no :%s; type :help", word)
  elseif sign == ":" then
    words[word](session, argument)
  elseif not words[word] or word == "reset"
     or line.find_handler(session.handlers, word)
     or word == "as" and is_plain(session) then
    send(session, nil, text) -- a plain machine may have these words itself
  else
    words[word](session, argument)
  end
end

return calls
