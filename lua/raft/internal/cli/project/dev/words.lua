-- SPDX-License-Identifier: MIT
--
-- words.lua - the words that luaraft dev itself understands. Each is a function
-- (session, argument), where 'argument' is the rest of the line.

local json = require "raft.internal.support.json"
local line = require "raft.machine.line"
local names = require "raft.internal.member.cert.names"
local state = require "raft.state"
local state_path = require "raft.internal.member.state.path"
local version = require "raft.internal.member.upgrade.version"

---@type table<string, fun(session: raft.dev.Session, argument: string)>
local words = {}

local HELP = [[
Arguments are words, numbers, "quoted strings" or JSON. ? before a line makes
it a query, and ! a command. Saving a file upgrades the cluster.
  as [NAME]     sends the next lines as this caller; default: without a name
  state [PATH]  shows the state, or a part of it
  status        shows the members
  kill [N]      kills a member; default: the leader
  start [N]     starts a member; default: all that are down
  :reset        erases the state, and starts again
  quit          ends the cluster, as Ctrl-C does
A handler of your own wins over these words; :state is always this one.]]

---@param schema raft.arguments.Type
local function show_type(terminal, path, schema)
  local text = schema.expected
  if schema.default ~= nil then
    text = text .. "; default: " .. json.encode(schema.default)
  elseif schema.is_optional then
    text = text .. "; optional"
  end
  terminal:say("    %s: %s", path, text)
  if schema.key then
    show_type(terminal, "a key of " .. path, schema.key)
  end
  if schema.item then
    show_type(terminal, path .. "[]", schema.item)
  end
  for _, name in ipairs(schema.names or {}) do
    show_type(terminal, path .. "." .. name, schema.fields[name])
  end
end

function words.help(session)
  session:ask_version()
  for _, noun in ipairs { "command", "query" } do
    for i, handler in ipairs(session.handlers[noun]) do
      if i == 1 then
        session.terminal:say(noun == "command" and "The commands:"
          or "The queries:")
      end
      session.terminal:say("  %s", line.usage(handler))
      for at, wanted in ipairs(handler.types or {}) do
        show_type(session.terminal, handler.parameters[at], wanted)
      end
    end
  end
  session.terminal:say("%s", HELP)
end

function words.state(session, path)
  local members = session.members
  local member = members:leader() or members:running()[1] or members[1]
  local wanted = path:match ".+"
  local _, problem = state_path.parse(wanted)
  if problem then
    return session.terminal:fail("error: %s", problem)
  end
  local parts = {}
  local ok, result = state.read { dir = member.dir, path = wanted,
    shown = "cut", print = function(text) parts[#parts + 1] = text end }
  if not ok then
    return session.terminal:fail("error: %s", result)
  end
  session.terminal:say("%s", table.concat(parts):sub(1, -2))
end

function words.status(session)
  for id, member in ipairs(session.members) do
    local status = member:status()
    local text = member.process and "does not answer" or "down"
    if status then
      text = ("%s, has applied entry %.0f"):format(status.role, status.applied)
    end
    session.terminal:say("member %d at %s: %s", id,
      session.members.addresses[id], text)
  end
end

---@return MemberProcess? member nil: the mistake has been shown
local function member_of(session, argument)
  if not argument:find "^[123]$" then
    return session.terminal:fail("error: expected the member 1, 2 or 3, got %s",
      argument)
  end
  return session.members[tonumber(argument)]
end

function words.kill(session, argument)
  local members = session.members
  local member
  if argument == "" or argument == "leader" then
    member = members:leader() or members:running()[1] or members[1]
  else
    member = member_of(session, argument)
  end
  if member and not member.process then
    session.terminal:say("member %d is down already", member.id)
  elseif member then
    members:kill(member)
    session.terminal:say("member %d is killed; %d of 3 run", member.id,
      #members:running())
    session:show_page()
  end
end

function words.start(session, argument)
  local members, down = session.members, {}
  local targets = members ---@type table
  if argument ~= "" then
    targets = { member_of(session, argument) }
  end
  for _, member in ipairs(targets) do
    if not member.process then
      down[#down + 1] = member
    end
  end
  members:start(down)
  if targets[1] then
    session.terminal:say("%d of 3 members run", #members:running())
    session:show_page()
  end
end

function words.reset(session)
  local code, message = session.source:load(session.in_force)
  if not code then
    return session.terminal:fail("error: %s\nthe state stays", message)
  end
  session.source.options = version.decode(code).options -- perhaps kept ones
  session:close_clients()
  session.members:erase()
  session.complaint = nil
  local ok, problem = session:start()
  session.has_quit, session.failure = not ok, problem
end

function words.as(session, name)
  local _, problem = names.client(name)
  if problem and name ~= "" then
    return session.terminal:fail("error: %s", problem)
  end
  session:call_as(name)
end

function words.quit(session)
  session.has_quit = true
end

return words
