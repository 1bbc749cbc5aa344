-- SPDX-License-Identifier: MIT
--
-- exchange.lua - one attempt: sends a request to one member, and reads the
-- response.
--
-- An attempt has a connection to itself, which returns to the pool only after a
-- whole response. Each attempt still has its own id, since luaraft chaos also
-- duplicates responses.

local decode = require "raft.internal.client.pure.decode"
local encode = require "raft.internal.client.pure.encode"
local errors = require "raft.internal.client.pure.errors"
local reconnect = require "raft.internal.client.pure.reconnect"

local exchange = {}

--- The timeout of a socket may end this much too early.
exchange.EARLY_US = 1000

--- The sockets of nginx (cosocket.lua) or of LuaSocket (luasocket.lua). Times
-- are in microseconds. A failure's reason is "timeout", "closed" or a text.
---@class raft.pure.Sockets
---@field pool_size integer
---@field now fun(): number
---@field checked_now (fun(): number)? a slower and safer one, for leases
---@field pid fun(): any changes in the child of a fork; nil: unknown
---@field is_exiting fun(): boolean the host waits for watches to end
---@field is_in_timer fun(): boolean of nginx; only needed if it is exiting
---@field isolate fun(fn: function, ...): any calls fn(...), and afterwards
--- frees the memory that the host has taken for new connections
---@field is_allowed fun(): boolean some phases of nginx have no sockets
---@field sleep fun(self, us: number)
---@field limiter_of (fun(self, at: table, lane: string): raft.pure.Limiter?)?
---@field connect fun(self, at: table, us: number, is_last: boolean): ...
--- returns a connection, whether it is new, and "resumed" if an earlier call
--- began it; or nil, the reason, and "denied" for a refused certificate, or
--- "closed" for another failed handshake. is_last: the call ends after 'us'
---@field send fun(self, connection: any, bytes: string, us: number): any, any
---@field receive fun(self, connection: any, us: number): string?, string?
---@field keep fun(self, at: raft.pure.Endpoint, connection: any)
---@field leave fun(self, at: raft.pure.Endpoint, connection: any) gives up the
--- idle connections, and prefers another IP address than this connection's
---@field own_name (fun(self, connection: any): string?)? the name in our
--- certificate; only needed if that can change
---@field has_other_address fun(connection: any): boolean
---@field probe fun(self, at: raft.pure.Endpoint) begins to connect, without
--- waiting
---@field is_reachable fun(self, at: raft.pure.Endpoint): boolean? true once,
--- after that has succeeded
---@field forget fun(self) closes the connections of the pool
---@field apart fun(self): raft.pure.Sockets the same with an empty pool; only
--- needed if the pid can be unknown

---@class raft.pure.Response
---@field code string? nil: a success
---@field message string?
---@field detail table?
---@field bytes string? the whole response
---@field at integer where the result begins

-- The member sends keep-alives while it works, so silence means a failure.
local GREETING = encode { 2, "hello",
  { { role = "client", protocol = 1, keep_alive_ms = 100 } } }
local SLOW_HINT = encode { 2, "alive", { "slow" } }
local OVERLOADED_HINT = encode { 2, "alive", { "overloaded" } }
-- How the three kinds of messages begin: [0, … and [1, … and [2, …
local REQUEST, RESPONSE, NOTIFICATION = "\148\0", "\148\1", "\147\2"
local CONNECT_US = 1000 * 1000
local HASTY_CONNECT_US = 150 * 1000 -- plus two round trips; see is_doubtful
local PATIENCE_MAX_US = 2 * 1000 * 1000
local PIECE_BYTES = 64 * 1024 -- each piece of a request has its own timeout

local WORDS = { closed = "the connection was closed", timeout = "no response" }
local ANSWERS_IN_HTTP = "invalid response: the address answers in HTTP, but"
  .. " this client needs a balancer that passes TCP through"

-- One counter for all clients, because they share the pools of nginx.
local last_id = 0
local CHECK_ID = 0 -- with it, a status request takes no reserved connection

local function response_of(bytes, id)
  local at, problem = decode.value(bytes, #RESPONSE + #id + 1)
  if at and problem == nil then
    return { bytes = bytes, at = at }
  elseif at and type(problem) == "table" and type(problem[1]) == "number"
     and type(problem[2]) == "string" then
    return { code = errors.names[problem[1]] or "unknown_code",
      message = problem[2],
      detail = type(problem[3]) == "table" and problem[3] or {} }
  end
end

-- Returns how long the call waits for the next sign of the member.
local function patience(call, sockets)
  local us = math.max(call.silence_us, call.at and call.at.patience_us or 0)
  return math.max(1, math.min(us, call.deadline - sockets.now()))
end

local function send(call, sockets, connection, bytes)
  for at = 1, #bytes, PIECE_BYTES do
    local ok, reason = sockets:send(connection,
      bytes:sub(at, at + PIECE_BYTES - 1), patience(call, sockets))
    if not ok then
      return nil, reason
    end
  end
  return true
end

local function has_time_left(call)
  return call.client.sockets.now() + exchange.EARLY_US < call.deadline
end

-- Later calls must not follow a command that has to stay at a silent member.
local function on_silence(call, connection)
  if call.is_command and call.generation == call.at.generation then
    call.client.members:failed(call.at, WORDS.timeout, "silent")
  end
  reconnect.leave(call, connection)
end

-- Returns the response, and whether the connection holds nothing else.
local function receive(call, sockets, connection, id)
  local parts, state, chunk = {}, {}, ""
  local asked_at = sockets.now() ---@type number?
  while true do
    local last = decode.scan(state, chunk)
    parts[#parts + 1] = last and chunk:sub(1, last) or chunk
    local bytes = last and table.concat(parts) or ""
    local kind = bytes:sub(1, 2)
    local response = kind == RESPONSE and bytes:sub(3, 2 + #id) == id
      and response_of(bytes, id)
    if response then
      return response, last == #chunk
    elseif kind == NOTIFICATION or response == false and kind == RESPONSE then
      parts, state, chunk = {}, {}, chunk:sub(last + 1)
      call.is_heard = true
      call.is_slow = call.is_slow or bytes == SLOW_HINT
      call.is_overloaded = call.is_overloaded or bytes == OVERLOADED_HINT
    elseif last ~= nil then
      return nil, chunk:find "^HTTP/" and ANSWERS_IN_HTTP or "invalid response"
    elseif call.task:is_over() or sockets.now() >= call.deadline then
      return nil
    else
      local more, reason = sockets:receive(connection, patience(call, sockets))
      if not more and (reason ~= "timeout" or call.may_resend) then
        return nil, reason
      elseif not more and has_time_left(call) then
        on_silence(call, connection)
      elseif more and asked_at and call.at then
        call.at.patience_us = math.min(2 * (sockets.now() - asked_at),
          PATIENCE_MAX_US)
        asked_at = nil
      end
      chunk = more or "" -- a request that cannot be repeated goes on waiting
    end
  end
end

-- Forwarding ends with the request: another client may get the connection next.
local function ask(call, connection, greeting, number, method, params)
  local id, sockets = encode(number), call.client.sockets
  local bytes = REQUEST .. id .. encode(method) .. params
  if call.forwards_to and number ~= CHECK_ID then
    bytes = encode { 2, "forward", { call.forwards_to } } .. bytes
      .. encode { 2, "forward", { 0 } }
  end
  local is_sent, reason = send(call, sockets, connection, greeting .. bytes)
  if not is_sent then
    return nil, reason
  end
  local response, more = receive(call, sockets, connection, id)
  -- An end of file alone drops no command, but it does end a query.
  if not response and method == "propose" and call.lane ~= "urgent"
     and (call.task:is_over() or not has_time_left(call)) then
    send(call, sockets, connection, encode { 2, "cancel", { number } })
  end
  return response, more
end

-- A call closes its connection at its deadline. So if the timeout has room for
-- a request but not for connecting as well, no call would be answered again.
-- After one such loss, the time for connecting does not count.
local function maybe_extend(call, at, since)
  if at.has_lost_new then
    call.deadline = call.deadline + (call.client.sockets.now() - since)
  end
end

-- Asks the member for its cluster. Returns whether calls may use the
-- connection. If not, a reason or the member's refusal may follow.
local function check_cluster(call, at, connection, greeting)
  local began = call.client.sockets.now()
  local query = setmetatable({ may_resend = true }, { __index = call })
  local response, more = ask(query, connection, greeting, CHECK_ID, "status",
    "\144")
  if not response then
    return false, more
  elseif response.code == "denied" and at.cluster
         and call.client.members.hops == 0 then
    return false, response.message -- this may be another cluster
  elseif response.code then
    return false, nil, response
  end
  -- The whole status may have integers that this Lua cannot decode.
  local cluster = response.bytes:match "\167cluster\176(%x+)"
  if not cluster then
    return false, "invalid response"
  elseif not at.cluster then
    call.client.members:meet(cluster)
  elseif at.cluster ~= cluster then
    return false, "a member of another cluster"
  end
  maybe_extend(call, at, began)
  return not call.task:is_over()
end

local function names_other(members, response)
  return response.code == "not_leader" and response.detail.address
    and not members:is_given(response.detail.address)
end

-- A call that got its turn just before its deadline would only cost the pool a
-- connection. So it gives up a little earlier.
local function await_turn(call, at, limiter)
  local sockets, pause_until = call.client.sockets, at.pause_until
  local ends = call.deadline
    - math.min((call.deadline - sockets.now()) / 4, call.silence_us)
  local has_turn = limiter:wait(ends, function()
    local has_failed = at.pause_until > pause_until
    return call.task:is_over() or has_failed and not call.only
  end)
  if not has_turn and sockets.now() >= ends then
    call.is_crowded_out, call.due = true, call.deadline
  end
  return has_turn
end

local function keep(call, at, connection, limiter)
  local sockets = call.client.sockets
  sockets:keep(at, connection)
  if limiter then
    limiter:on_kept(sockets.pool_size)
  end
end

-- Nothing can interrupt LuaSocket's lookup of a name, so a new connection may
-- be ready only after the deadline. The next call needs it, or that call would
-- spend its own time on the same lookup.
local function keep_late(call, at, connection, limiter)
  local greeter = setmetatable({
    deadline = call.client.sockets.now() + call.silence_us,
  }, { __index = call })
  if check_cluster(greeter, at, connection, GREETING) then
    at.reason, at.is_down = "connected only after the deadline", false
    call.has_connected_late = true
    keep(call, at, connection, limiter)
  else
    connection:close()
  end
end

-- Returns a connection, and whether it is new.
local function connect(call, at, limiter)
  local sockets, members = call.client.sockets, call.client.members
  if limiter and not await_turn(call, at, limiter) then
    return nil
  end
  local began = sockets.now()
  local left_us = math.max(1, call.deadline - began)
  local is_hasty = call.client.may_forward and members:is_doubtful(at)
  local hasty_us = HASTY_CONNECT_US + 2 * members.trip_us
  local us = math.min(is_hasty and hasty_us or CONNECT_US, CONNECT_US, left_us)
  local is_last = us == left_us
  local connection, detail, how
  if limiter then
    connection, detail, how = limiter:pass(sockets.connect, sockets, at, us,
      is_last)
  else
    connection, detail, how = sockets:connect(at, us, is_last)
  end
  if detail == "timeout" and left_us < call.silence_us then
    at.reason = WORDS.timeout -- too short a time to blame the member
    return nil
  elseif not connection then
    if detail == "timeout" then
      how = is_hasty and "down" or "silent"
    end
    members:failed(at, WORDS[detail] or detail, how)
    at.is_down = how ~= "denied" and how ~= "silent"
    return nil
  elseif call.task:is_over() then
    connection:close()
    return nil
  elseif detail and sockets.now() > call.deadline then
    keep_late(call, at, connection, limiter)
    return nil
  elseif detail then
    maybe_extend(call, at, began)
  end
  return connection, detail
end

local RENAMED = "the certificate's name has changed since the first attempt,"
  .. " whose outcome is unknown"

-- Each name has its own keys. Returns whether an earlier attempt may have been
-- applied under another name than that of the connection.
local function is_renamed(call, connection)
  local client, sockets = call.client, call.client.sockets
  local name = sockets.own_name and sockets:own_name(connection)
  if client.own_name and client.own_name ~= name then
    client.renamed_at = sockets.now()
  end
  client.own_name = name
  return client.renamed_at and (call.is_repeated or call.unresolved > 0)
    and call.first_sent < client.renamed_at
end

-- Notes a connection that has failed before the deadline.
local function on_broken(call, at, reason, is_new, is_ready)
  -- With TLS 1.3 a client learns only now that its certificate is refused.
  -- The member has then read nothing.
  local is_denied = is_new and reason:find "alert"
    and (reason:find "certificate" or reason:find "unknown ca")
  call.sent_at = nil
  call.unresolved = call.unresolved - (is_denied and is_ready and 1 or 0)
  -- A member that is merely slow may have been late with its keep-alives.
  call.silence_us = call.silence_us * (reason == "timeout" and 2 or 1)
  local how
  if is_denied then
    how = "denied"
  elseif reason == "timeout" then
    how = "silent"
  elseif is_new then
    how = "closed"
  end
  local message = WORDS[reason] or reason
  if is_denied then
    message = "the member refuses our certificate: " .. reason
  end
  call.client.members:failed(at, message, how)
end

--- Makes one attempt, and counts it in call.unresolved once it may have reached
-- the member.
---@param call raft.pure.Request
---@param at raft.pure.Endpoint
---@param method string
---@param params_of fun(): string returns the encoded params
---@return raft.pure.Response? response nil: the attempt has failed, or the
--- call has ended
function exchange.run(call, at, method, params_of)
  local sockets, members = call.client.sockets, call.client.members
  local limiter = sockets.limiter_of
    and sockets:limiter_of(at, call.lane or "plain")
  local connection, is_new = connect(call, at, limiter)
  if not connection then
    return nil
  elseif call.has_key and is_renamed(call, connection) then
    connection:close()
    return { code = "key_expired", message = RENAMED, detail = {} }
  end
  call.at, call.generation = at, at.generation
  local greeting, is_ready = is_new and GREETING or "", true
  local response, more
  if is_new and (at.cluster or #members.list > members.given_count) then
    is_ready, more, response = check_cluster(call, at, connection, greeting)
    greeting = ""
  end
  if is_ready then
    call.unresolved, call.sent_at = call.unresolved + 1, sockets.now()
    last_id = last_id % 0x7fffffff + 1
    call.forwards_to = call.role == "leader" and members.forwarders[at] or nil
    response, more = ask(call, connection, greeting, last_id, method,
      params_of())
  elseif response then -- counts as a refusal of the call
    call.unresolved = call.unresolved + 1
  end
  if response and response.code == "not_leader" and is_ready then
    members.trip_us = sockets.now() - call.sent_at
  end
  if response and not at.cluster and names_other(members, response) then
    more = more and check_cluster(call, at, connection, "")
  end
  if not response and not call.task:is_over()
     and (more == "timeout" and has_time_left(call)
       or sockets.has_other_address(connection)) then
    reconnect.leave(call, connection)
  end
  if response and reconnect.on_response(call, connection, response) and more
     and not call.client.is_closed then
    keep(call, at, connection, limiter)
  else
    connection:close()
  end
  at.has_lost_new = is_new and not response and not has_time_left(call)
  if response then
    call.sent_at = nil
    members:answered(at, response.message)
  elseif more == "timeout" and not has_time_left(call) then
    at.reason, at.is_down = WORDS.timeout, false
  elseif type(more) == "string" then
    on_broken(call, at, more, is_new, is_ready)
  end
  return response
end

return exchange
