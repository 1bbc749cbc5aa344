-- SPDX-License-Identifier: MIT
--
-- access.lua - refuses a client's call unless callers.allow allows it.

local attempts = require "raft.service.attempts"
local lines = require "raft.service.lines"
local null = require("raft").null
local rows = require "raft.callers.rows"
local running = require "raft.service.running"

local access = {}

local try = attempts.protected "read"
local unpack = table.unpack or unpack -- luacheck: ignore 113 143

local function is_refusal(raised)
  return type(raised) == "string" and raised:find "^refused%(" ~= nil
end

-- Returns the arguments as running.call would pass them to the handler, and
-- whether they fit its declaration. Those that do not fit stay as they are: the
-- rule then decides between the refusals 'denied' and 'invalid'.
local function arguments_of(self, noun, call)
  local is_valid, keeps_nulls = true, false
  local handler = self[noun][call[1]]
  if running.declared and handler then
    local checked
    is_valid, checked, keeps_nulls = pcall(running.declared.check, self,
      handler, call)
    if is_valid then
      call = checked
    elseif not is_refusal(checked) then
      error(checked, 0)
    end
  end
  local arguments = {}
  for i = 2, (keeps_nulls or call[5] ~= nil) and 8 or 4 do
    if keeps_nulls or call[i] ~= null then
      arguments[i - 1] = call[i]
    end
  end
  return arguments, is_valid
end

local function ask(self, rule, noun, call)
  local arguments, is_valid = arguments_of(self, noun, call)
  if is_valid then
    return rule(self, unpack(arguments, 1, 7))
  end
  local ok, result = pcall(rule, self, unpack(arguments, 1, 7))
  return ok and result
end

local function ask_grant(self, grant, noun, call)
  local finisher = grant.finisher
  if not finisher then
    return ask(self, grant.rule, noun, call)
  end
  local function may_start(...)
    local start = { finisher.start, ... }
    local declared = running.declared
      and running.declared.find(self, "command", finisher.start)
    if declared then
      start[#declared + 2] = nil -- a count, which not every command takes
    end
    return ask(self, grant.rule, "command", start)
  end
  return finisher.judge(self, may_start,
    unpack(arguments_of(self, noun, call), 1, 7))
end

local function check_call(self, all, noun, call)
  local name = type(call) == "table" and call[1]
  local refusal
  for _, grant in ipairs(all[noun][name] or {}) do
    if grant.rule == true or grant.rule == (running.caller or "") then
      return
    elseif type(grant.rule) == "function" then
      local was_reading = running.is_reading
      running.is_reading = true
      local ok, result = try(ask_grant, self, grant, noun, call)
      running.is_reading = was_reading
      if ok and result then
        return
      elseif not ok and is_refusal(result) then
        refusal = refusal or result:match "^refused%(denied%): (.*)"
      elseif not ok then -- its text might quote a secret
        running.note_caught("access", name --[[@as string]], result)
      end
    end
  end
  if running.view then
    -- The refusal is sent at once. But tests now demand no wake for a waiting
    -- query that has lost its right.
    running.view.wait "denied"
  end
  running.refuse("denied", refusal
    or (running.caller or "a client without a name") .. " may not call "
    .. (type(name) == "string" and #name <= 64 and name or "this"))
end

-- A ticket that is in no line passes, so that its client can join again.
local function check_ticket(self, all, ticket)
  local waiters = self._service.lines
  if type(ticket) ~= "string" or not lines.of_ticket(waiters, ticket) then
    return
  end
  local owner = lines.owner(waiters, ticket)
  if not owner then
    check_call(self, all, "command", lines.command(waiters, ticket))
  elseif owner ~= (running.caller or "") then
    running.refuse("denied", "this ticket belongs to another caller")
  end
end

--- Refuses a call with 'denied' unless it is allowed.
---@param self raft.Service
---@param all raft.callers.Rows
---@param noun "command"|"question"
---@param call any as the client has sent it
function access.check(self, all, noun, call)
  local name = type(call) == "table" and call[1]
  if not rows.OF_LINES[noun][name] then
    check_call(self, all, noun, call)
  elseif name == "line.try" or name == "ready" then
    check_call(self, all, "command", call[2])
    check_ticket(self, all, call[3])
  else
    check_ticket(self, all, call[2])
  end
end

return access
