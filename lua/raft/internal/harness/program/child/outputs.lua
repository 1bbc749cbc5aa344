-- SPDX-License-Identifier: MIT
--
-- outputs.lua - checks the lines that a child writes, and carries them out.
-- docs/reference/other-languages.md defines them.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local label = require "raft.internal.harness.program.label"
local lenient = require "raft.internal.harness.program.child.lenient"
local pipe = require "raft.internal.harness.program.child.pipe"
local services = require "raft.internal.harness.program.services"
local stderr = require "raft.internal.support.warnings"

local outputs = {}

--- A message between members travels as its body, for observers, with the whole
--- line under this key. The receiver gets that line, so that no value changes
--- its type on the way.
outputs.LINE = "$line"

--- An answer to a forwarded request travels to the member that has the client's
--- connection, with the client's name under this key.
outputs.CLIENT = "$client"

local function expected(child, what, line)
  child.pipe:fail(("wrote a wrong message: expected %s, got %s"):format(what,
    pipe.quote(line)))
end

local function is_whole(value)
  return type(value) == "number" and value >= 0 and value < 2 ^ 53
    and value % 1 == 0
end

local function is_name(value)
  return type(value) == "string" or type(value) == "number" and value == value
end

local function is_object(value)
  return type(value) == "table" and value ~= core.null and value[1] == nil
end

-- Removes the fields that are null, since checks expect nil for "none".
local function without_nulls(value)
  if value == core.null then
    return nil
  elseif type(value) == "table" then
    for key, item in pairs(value) do
      if item ~= core.null or type(key) == "string" then
        value[key] = without_nulls(item)
      end
    end
  end
  return value
end

local function encoded(value)
  return (select(2, assert(core.encode(value))))
end

-- ---- messages to "sim" ------------------------------------------------------

local SIM = {}

function SIM.init_ok(child, body)
  child.has_begun = true
  child.has_turns, child.takes_commands = body.turns == true,
    body.commands == true
end

function SIM.timer(child, body, line)
  if not is_name(body.name) or body.after ~= nil and not is_whole(body.after)
  then
    expected(child, 'a "name", and whole microseconds or null as "after"', line)
  end
  child.process:set_timer(body.name, body.after)
end

function SIM.store(child, body, line)
  if not is_name(body.key) then
    expected(child, 'a string or number as "key"', line)
  end
  local ok, message = json.decode(line) -- exactly, and with its nulls
  if not ok then
    child.pipe:fail("stored a value that luaraft cannot keep: " .. message)
  end
  local value = message.body.value
  child.process:store(body.key, encoded { body.key,
    body.value ~= nil and value or body.value })
end

function SIM.sync(child)
  child.process:sync()
end

function SIM.log(child, body, line)
  if type(body.text) ~= "string" then
    expected(child, 'a string as "text"', line)
  end
  child.process:log(body.text)
end

function SIM.state(child, body, line)
  local state, name, keep = child.process.state, body.name, body.keep
  if type(name) ~= "string" then
    expected(child, 'a string as "name"', line)
  elseif keep == nil then
    state[name] = body.value
    return
  end
  local list, added = state[name], body.value
  if type(list) ~= "table" or type(added) ~= "table" or not is_whole(keep)
     or keep > #list then
    expected(child, 'a list as "value", and as "keep" at most the length of the'
      .. " list so far", line)
  end
  for at = #list, keep + 1, -1 do
    list[at] = nil
  end
  for at, item in ipairs(added) do
    list[keep + at] = item
  end
end

function SIM.done(child)
  child.is_in_turn = false
end

-- ---- messages to members and clients ----------------------------------------

local function send(child, to, body, key, value)
  local text = child.setup.is_watched and label.of(body) or label.kind(body)
  body[outputs.LINE], body[outputs.CLIENT] = nil, nil
  body[key] = value
  child.process:send(to, encoded(body), text)
end

-- Like send, for a body that no check reads. It saves encoding the body for the
-- network and for the label.
local function pass_on(child, to, body, line)
  local kind = label.kind(body)
  child.process:send(to, encoded { type = kind, [outputs.LINE] = line },
    label.of_json(kind, line:match '"body"%s*:%s*(%b{})' or ""))
end

--- Answers a client, unless it has an answer already or its member has ended.
---@param child Child
---@param name string
---@param body table
function outputs.answer(child, name, body)
  local call = child.clients:call_of(name, body)
  if call and call.process == child.process then
    body[outputs.CLIENT] = nil
    child.clients:answer(name, body, child.ids[body.leader])
  end
end

local function to_client(child, name, body, line)
  local call = child.clients:call_of(name, body)
  if not call then
    return
  elseif not child.clients:fits(name, body) then
    expected(child, ('the type "%s_ok" or "error"'):format(call.type), line)
  elseif child.setup.program.plain and body.in_reply_to ~= call.msg_id then
    expected(child, ('"in_reply_to": %d'):format(call.msg_id), line)
  elseif call.process.id == child.process.id then
    outputs.answer(child, name, body)
  else
    send(child, call.process.id, body, outputs.CLIENT, name)
  end
end

-- No time passes before "init_ok", so a child that waits for a service there
-- gets its answer at once.
local function to_service(child, name, body)
  local process = child.process
  if child.setup.real_time then -- its last input may be long ago
    process.now = math.max(process.now, process.handle:now())
  end
  services.call(process, name, body, function(answer)
    answer.in_reply_to = body.msg_id
    child.give(json.encode { src = name, dest = child.names[process.id],
      body = answer })
  end, child.setup.real_time and not child.has_turns
    and (process.network.latency == 0 or not child.has_begun))
end

local MESSAGE_FIELDS = { src = true, dest = true, body = true, id = true }

local function remark_on_fields(message)
  if type(message.src) ~= "string" then
    stderr.once('Maelstrom would refuse a message without "src"', nil, "remark")
  end
  for name in pairs(message) do
    if not MESSAGE_FIELDS[name] then
      stderr.once(('Maelstrom would refuse the field %s beside "body"'):format(
        json.encode(name)), nil, "remark")
    end
  end
end

local function decoded(child, line)
  local ok, message = lenient.decode(line)
  if not ok and line:find '^%s*{%s*"' then
    child.pipe:fail("wrote " .. message)
  elseif not ok or not is_object(message) then
    child.pipe:fail(("printed to stdout, which is only for messages; print to"
      .. " stderr instead: %s"):format(pipe.quote(line)))
  end
  if child.setup.program.plain then
    remark_on_fields(message)
  end
  local body = message.body
  if body ~= nil and tostring(message.dest):find "^n%d+$" then
    if not is_object(body) then
      body = { body = body }
    end
  elseif type(message.dest) ~= "string" or not is_object(body)
         or type(body.type) ~= "string" then
    expected(child, 'a "dest", and a "body" with a "type"', line)
  end
  return message.dest, line:find("null", 1, true) and without_nulls(body)
    or body
end

--- Carries out a line of a child. Raises a ChildFailure if it is wrong.
---@param child Child
---@param line string
function outputs.perform(child, line)
  if not line:find "%S" then
    return
  end
  local dest, body = decoded(child, line)
  local to = child.ids[dest]
  if to and child.setup.program.plain and not child.process.observe then
    pass_on(child, to, body, line)
  elseif to then
    send(child, to, body, outputs.LINE, line)
  elseif dest == "sim" or dest == "c0" then
    (SIM[body.type] or expected(child, "the type init_ok, timer, store, sync,"
      .. " log, state or done", line))(child, body, line)
  elseif child.clients:knows(dest) then
    to_client(child, dest, body, line)
  elseif services.NAMES[dest] then
    to_service(child, dest, select(2, lenient.decode(line)).body) -- with nulls
  elseif dest == "n0" then
    child.pipe:fail("wrote to n0, but the first member is n1. To count from n0,"
      .. " as Maelstrom does, use program = { …, names_from = 0 }", true)
  else
    expected(child, ('as "dest" a member (%s to %s), a client or "sim"')
      :format(child.names[1], child.names[#child.names]), line)
  end
end

return outputs
