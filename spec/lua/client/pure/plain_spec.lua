-- SPDX-License-Identifier: MIT
--
-- Tests the retry rules of raft.plain with scripted members and a virtual
-- clock. spec/real/client runs it with real members.

local core = require "raft.core"
local plain = require "raft.plain"

local null = core.null
local SILENT, DROPPED = {}, {}

local function refusal(code, detail)
  return { problem = { math.abs(core.errors[code].number), code, detail } }
end

-- Returns a client of the members a:1, b:1 and c:1, and what they receive.
-- answer(request) returns a result, a refusal, SILENT or DROPPED; it may yield.
local function rig(answer, given)
  given = given or {}
  given[1], given[2], given[3], given.in_order = "a:1", "b:1", "c:1", true
  local client, seen, time = assert(plain(given)), { pid = 1 }, 1
  local sockets = { forget = function() end, keep = function() end,
    pid = function() return seen.pid end, now = function() return time end,
    is_exiting = function() return seen.is_exiting end,
    is_in_timer = function() return seen.is_in_timer end,
    isolate = function(fn, ...) return fn(...) end,
    leave = function() end, has_other_address = function() end,
    is_allowed = function() return true end }
  function sockets.sleep(_, us)
    time = time + math.ceil(us)
    if seen.is_concurrent then
      coroutine.yield()
    end
  end
  function sockets.connect(_, at)
    return { to = at.host, close = function() end }, seen.is_new
  end
  function sockets.send(_, connection, bytes)
    if bytes:find "^\147\2\166cancel" then
      seen.cancelled = select(2, assert(core.decode(bytes)))[3]
      return true
    end
    bytes = bytes:sub((bytes:find("\148\0", 1, true))) -- skips a greeting
    local message = select(2, assert(core.decode(bytes)))
    connection.id, connection.method = message[2], message[3]
    connection.params = message[4]
    seen[#seen + 1] = { to = connection.to, id = message[2],
      method = message[3], params = message[4] }
    return true
  end
  function sockets.receive(_, request, us)
    local got = answer(request)
    if got == SILENT or got == DROPPED then
      time = time + (got == SILENT and us or 1)
      return nil, got == SILENT and "timeout" or "closed"
    end
    local problem = type(got) == "table" and got.problem
    local bytes = type(got) == "table" and got.bytes
    if bytes then -- "#" stands for the id
      local _, id = core.encode(request.id)
      return (bytes:gsub("#", function() return id end))
    end
    return select(2, core.encode
      { 1, request.id, problem or null, problem and null or got })
  end
  client.sockets, client.members.now = sockets, sockets.now
  return client, seen
end

-- Opens the sessions 101, 102, …; gives other requests these answers in turn,
-- and then the last one for ever.
local function script(...)
  local answers, count, session = { ... }, 0, 100
  return function(request)
    if request.method == "open_session" then
      session = session + 1
      return session
    elseif request.method == "status" then
      return { cluster = ("a"):rep(16) }
    end
    count = math.min(count + 1, #answers)
    return answers[count]
  end
end

local function commands(seen)
  local list = {}
  for _, request in ipairs(seen) do
    if request.method == "propose" then
      list[#list + 1] = request.to .. " " .. table.concat(request.params, " ")
    end
  end
  return list
end

local function code_of(_, _, code)
  return code
end

describe("raft.plain, with a key,", function()
  local function ages(seen)
    local list = {}
    for _, request in ipairs(seen) do
      if request.method == "propose" then
        list[#list + 1] = math.floor((request.params[2].age_ms or -1) / 1000)
      end
    end
    return list
  end

  it("states the age only of an attempt that may have been applied", function()
    local client, seen = rig(script(refusal "overloaded", SILENT, "done"))
    assert(client:propose("x", { key = "within" }))
    assert.same({ -1, -1, 0 }, ages(seen))
  end)

  it("states the age of an earlier call, until one is answered", function()
    local client, seen = rig(script(refusal "key_expired", refusal "denied",
      refusal "key_expired", "done"))
    local _, _, code, detail = client:propose("x", { key = "across" })
    assert.same({ "unknown", { key_expired = true } }, { code, detail })
    for _ = 1, 4 do
      client.sockets:sleep(60e6)
      client:propose("x", { key = "across" })
    end
    assert.same({ -1, 60, 120, 180, -1 }, ages(seen))
  end)

  it("is in doubt if a member refuses its age, as 1.10 does", function()
    local client, seen = rig(function(request)
      if request.method == "status" then
        return { cluster = ("a"):rep(16) }
      end
      return refusal(request.params[2].age_ms and "malformed" or "unknown")
    end)
    assert.equal("unknown", code_of(client:propose("x", { key = "old" })))
    assert(not client:propose("x", { key = "old" }))
    assert.same({ -1, 0, 0 }, ages(seen))
  end)
end)

describe("raft.plain", function()
  it("repeats a command with its number, and follows hints", function()
    local client, seen = rig(script(SILENT, refusal("not_leader",
      { leader = 4, address = "d:1" }), refusal "unknown", 7, 8))
    assert.same({ true, 7 }, { client:propose "x" })
    assert.same({ true, 8 }, { client:propose "y" })
    assert.same({ "a x 101 1 1", "b x 101 1 1", "d x 101 1 1", "d x 101 1 1",
      "d y 101 2 2" }, commands(seen))
  end)

  it("reports a refusal only if every attempt was refused", function()
    for _, row in ipairs {
      { "disk_full", refusal "not_leader", refusal "disk_full" },
      { "unknown", DROPPED, refusal "disk_full" },
      { "not_leader", refusal "not_leader" },
      { "overloaded", refusal("overloaded", { retry_ms = 900 }) },
      { "busy", refusal "busy" },
      { "timeout", DROPPED, refusal "not_leader" },
      { "timeout", SILENT },
      { "session_expired", DROPPED, refusal "session_expired", 1 },
      { "result_lost", { bytes = "\148\1#\192\207" .. ("\255"):rep(8) } },
      { "timeout", { bytes = "HTTP/1.1 400" } },
    } do
      assert.equal(row[1],
        code_of(rig(script(row[2], row[3], row[4])):propose "x"))
    end
  end)

  it("leaves a slow member only for one that passes a trial", function()
    local slow = { bytes = "\147\2\165alive\145\164slow\148\1#\192\7" }
    for _, bad in ipairs { slow, SILENT, DROPPED, refusal "not_leader" } do
      local answers = { a = slow, b = bad, c = 8 }
      local client, seen = rig(function(asked) return answers[asked.to] end)
      local function read()
        return select(2, client:query("x", { read = "stale" }))
      end
      assert.same({ 7, 7 }, { read(), read() })
      assert.same({ 3, "a" }, { #seen, seen[3].to })
      client.sockets:sleep(6e6)
      assert.same({ 7, 8 }, { read(), read() })
    end
  end)

  it("cancels a command at its deadline, and names an overload", function()
    local hint = { bytes = "\147\2\165alive\145\170overloaded" }
    local client, seen = rig(script(hint, SILENT, "id", SILENT))
    local _, message, code = client:propose("x", { timeout = "200ms" })
    assert.matches("^timeout the cluster is overloaded", code .. " " .. message)
    assert.equal("timeout", code_of(assert(client:lease()):revoke()))
    assert.same({ { seen[2].id }, "a" }, { seen.cancelled, seen[3].to })
  end)

  it("takes a job, renews it, and finishes it", function()
    local client, seen = rig(script(
      { result = { id = 1, receipt = "1@r", attempt = 2, value = "x" } }, true))
    local job = assert(client:take "mail")
    assert.same({ true, true }, { job:renew() })
    assert.same({ true, true }, { job:done() })
    assert.same({ "x", false, 4 }, { job.value, job:held(), #seen })
  end)

  it("ignores the response to another request", function()
    local client = rig(script({ bytes = "\148\1\0\192\7" }, 8))
    assert.same({ true, 8 }, { client:query "x" })
  end)

  it("pauses as long as an overloaded member asks", function()
    local client, seen = rig(script(refusal("overloaded", { retry_ms = 900 })))
    assert.same({ retry_ms = 900 }, select(4, client:propose "x"))
    assert.is_true(#commands(seen) <= 6)
  end)

  it("takes a new session if no attempt can have been applied", function()
    local client, seen = rig(script(refusal "session_expired", 1))
    assert.same({ true, 1 }, { client:propose "x" })
    assert.same({ "a x 101 1 1", "a x 102 1 1" }, commands(seen))
    -- So a copy of the refusal is the response to another request.
    assert.are_not.equal(seen[2].id, seen[4].id)
  end)

  it("without a session repeats only refused or keyed commands", function()
    for _, lost in ipairs { DROPPED, SILENT, refusal "unknown" } do
      local client, seen = rig(script(refusal "not_leader", lost),
        { session = false })
      assert.equal(lost == SILENT and "timeout" or "unknown",
        code_of(client:propose "x"))
      assert.same({ "a x", "b x" }, commands(seen))
      client = rig(script(lost, 1), { session = false })
      assert.same({ true, 1 }, { client:propose("x", { key = "k" }) })
    end
  end)

  it("without a session repeats nothing after no_memory", function()
    local client, seen = rig(script(refusal "no_memory", 1),
      { session = false })
    assert.equal("no_memory", code_of(client:propose "x"))
    assert.same({ "a x" }, commands(seen))
  end)

  it("knows that nothing was sent while it has no session", function()
    assert.equal("unreachable",
      code_of(rig(function() return SILENT end):propose "x"))
  end)

  it("takes a TLS alert for a refusal only on a new connection", function()
    for is_new, code in pairs { [true] = "denied", [false] = "unknown" } do
      local client = rig(nil, { session = false })
      client.sockets.connect = function()
        return { close = function() end }, is_new
      end
      client.sockets.send = function()
        return nil, "sslv3 alert certificate expired"
      end
      assert.equal(code, code_of(client:propose "x"))
    end
  end)

  it("keeps a connection only after a whole response", function()
    local client = rig(script(SILENT, { bytes = "\148\1#\192\1\147" }, 2))
    local kept = 0
    client.sockets.keep = function() kept = kept + 1 end
    assert.same({ true, 1 }, { client:query "x" })
    assert.same({ true, 2 }, { client:query "x" })
    assert.equal(1, kept)
  end)

  it("tries each member once for a fresh enough state", function()
    local client, seen = rig(script(refusal "too_stale"))
    assert.equal("too_stale",
      code_of(client:query("x", { read = "stale", index = 5 })))
    assert.same({ 3, "a", "b", "c" },
      { #seen, seen[1].to, seen[2].to, seen[3].to })
    assert.same({ "x", "stale", { index = 5 } }, seen[3].params)
  end)

  it("asks another member after a timeout", function()
    for _, read in ipairs { "follower", "linear" } do
      for _, timeout in ipairs { "50ms", "5s" } do
        local client
        client = rig(function(request)
          if request.to ~= "a" then
            return 7
          end
          client.sockets:sleep(100 * 1000)
          return { bytes = "\147\2\165alive\144" }
        end, { timeout = timeout })
        assert.equal("timeout", code_of(client:query("x", { read = read })))
        assert.same({ true, 7 }, { client:query("x", { read = read }) })
      end
    end
  end)

  it("stays with a leader that it found too late", function()
    local client, seen = rig(script(refusal("not_leader",
      { leader = 3, address = "c:1" }), SILENT, 7), { timeout = "200ms" })
    assert.equal("timeout", code_of(client:query "x"))
    assert.same({ true, 7 }, { client:query "x" })
    assert.same({ "a", "c", "c" }, { seen[1].to, seen[2].to, seen[3].to })
  end)

  describe("with concurrent calls", function()
    local client, seen, results

    local function start(command, timeout)
      local call = coroutine.wrap(function()
        results[command] = { client:propose(command, { timeout = timeout }) }
      end)
      call()
      return call
    end

    before_each(function()
      client, seen = rig(function() return coroutine.yield() end)
      seen.is_concurrent, results = true, {}
    end)

    it("opens one session, and keeps the results of open calls", function()
      local x, y, z = start "x", start "y", start "z"
      assert.equal(1, #seen)
      x(101); y(); y(2); z(); x(1); z(3); start "w"
      assert.same({ "a x 101 1 1", "a y 101 2 1", "a z 101 3 1",
        "a w 101 4 4" }, commands(seen))
      assert.same({ x = { true, 1 }, y = { true, 2 }, z = { true, 3 } },
        results)
    end)

    it("replaces an expired session once", function()
      local x, y = start "x", start "y"
      x(101); y(); x(refusal "session_expired"); x(102)
      y(refusal "session_expired")
      assert.same({ "a x 101 1 1", "a y 101 2 1", "a x 102 1 1",
        "a y 102 2 1" }, commands(seen))
    end)

    it("goes on if calls are dropped", function()
      start "never opens"
      local x = start("x", "2s")
      for _ = 1, 100 do
        x(#seen == 2 and 101 or nil)
        if #seen == 3 then
          break
        end
      end
      assert.same({ "a x 101 1 1" }, commands(seen))
      coroutine.wrap(client.sockets.sleep)(nil, 3e6)
      start "y"
      assert.equal("a y 101 2 2", commands(seen)[2])
      x(refusal "result_lost") -- which does not prove that x was applied
      assert.equal("timeout", results.x[3])
    end)

    it("ends them when it is closed", function()
      local x = start "x"
      x(101)
      coroutine.wrap(client.close)(client)
      assert.same({ "close_session", { 101 } },
        { seen[3].method, seen[3].params })
      x { bytes = "\147\2\165alive\144" }
      assert.equal("unknown", results.x[3])
    end)
  end)

  it("leaves the session of its parent alone after a fork", function()
    local client, seen = rig(script(1))
    client:propose "x"
    seen.pid = 2
    client:propose "x"
    assert.same({ "a x 101 1 1", "a x 102 1 1" }, commands(seen))
  end)

  it("shares nothing between requests while the pid is unknown", function()
    local client, seen = rig(script(1))
    client:propose "x"
    seen.pid = nil
    client.sockets.keep = error
    client.sockets.apart = function(sockets)
      return setmetatable({ keep = function() end }, { __index = sockets })
    end
    assert.same({ true, 1 }, { client:propose "y" })
    assert.same({ true, 1 }, { client:propose "z" })
    client:close()
    assert.same({ "a x 101 1 1", "a y 102 1 1", "a z 103 1 1" }, commands(seen))
    local closed = {}
    for _, request in ipairs(seen) do
      if request.method == "close_session" then
        closed[#closed + 1] = request.params[1]
      end
    end
    assert.same({ 102, 103 }, closed)
  end)

  it("ends a watch when its worker exits", function()
    local client, seen = rig(script(DROPPED,
      { events = { { value = 1 }, { value = 2 } }, position = "1-2" }))
    local count = 0
    assert.equal("closed", code_of(client:watch("t", function()
      count, seen.is_exiting = count + 1, true
      assert(count == 1)
    end):wait()))
  end)

  describe("with a command that waits", function()
    local ALIVE = { bytes = "\147\2\165alive\144" }
    local client, seen, on_request

    -- The command gets the ticket "t", and its turn after a second.
    before_each(function()
      local tries, beats = 0, 0
      client, seen = rig(function(request)
        local name = type(request.params[1]) == "table" and request.params[1][1]
        local other = on_request(name)
        if other then
          return other
        elseif name == "line.try" then
          tries = tries + 1
          return tries == 1 and { ticket = "t" } or { result = "job" }
        elseif name == "line.turn" and beats < 10 then
          beats = beats + 1
          return ALIVE
        end
        return request.method == "open_session" and 101 or true
      end)
    end)

    local function has_left()
      for _, request in ipairs(seen) do
        local command = request.params[1]
        if type(command) == "table" and command[1] == "line.leave" then
          return command[2] == "t"
        end
      end
      return false
    end

    local function take()
      return client:propose("take", { wait = "1h" })
    end

    it("leaves the line in a timer of a worker that exits", function()
      function on_request(name)
        seen.is_exiting = seen.is_exiting or name == "line.turn"
      end
      seen.is_in_timer = true
      assert.equal("closed", code_of(take()))
      assert.is_true(has_left())
    end)

    it("stops trying there while the cluster is down", function()
      function on_request(name)
        seen.is_exiting = true
        return name and refusal "not_leader"
      end
      seen.is_in_timer = true
      assert.equal("closed", code_of(take()))
    end)

    it("goes on in a request of that worker", function()
      function on_request() seen.is_exiting = true end
      assert.equal("job", (select(2, take())))
    end)

    it("leaves the line when it is cancelled", function()
      local call = client:prepare("take", { wait = "1h" })
      function on_request(name)
        return name == "line.turn" and call:cancel() and nil
      end
      assert.equal("cancelled", code_of(call:wait()))
      assert.is_true(has_left())
    end)

    it("gets the job of an attempt that was under way", function()
      local call, tries = client:prepare("take", { wait = "1h" }), 0
      function on_request(name)
        tries = tries + (name == "line.try" and 1 or 0)
        return tries == 2 and call:cancel() and ALIVE
      end
      assert.equal("job", (select(2, call:wait())))
    end)

    it("is not sent if it was cancelled before", function()
      local call = client:prepare "x"
      call:cancel()
      assert.same({ "cancelled", 0 }, { code_of(call:wait()), #seen })
    end)

    it("has left the line when close returns", function()
      function on_request(name)
        return name == "line.turn" and coroutine.yield()
      end
      local waiter = coroutine.wrap(take)
      waiter()
      client:close()
      assert.is_true(has_left())
      assert.equal("closed", code_of(waiter(ALIVE)))
    end)
  end)

  it("asks another reader if one is overloaded", function()
    local client, seen = rig(script(refusal "overloaded", 7))
    assert.same({ true, 7 }, { client:query("x", { read = "follower" }) })
    assert.equal("b", seen[2].to)
  end)

  it("takes a learned address's denial only after a redirect", function()
    local hint = { leader = 4, address = "x:1" }
    local ours = script(refusal("not_leader", hint))
    local client, seen = rig(function(request)
      return request.to == "x" and refusal "denied" or ours(request)
    end)
    seen.is_new = true
    assert.equal("denied", code_of(client:query "x"))
    assert.same({ "status", 0 }, { seen[#seen].method, seen[#seen].id })
    hint.address = nil
    client.members:leave("leader", client.members:choose "leader")
    assert.equal("not_leader", code_of(client:query "x"))
  end)

  it("tells a leader that it cannot reach from no leader", function()
    for text, hint in pairs { ["^no leader is known"] = { leader = 0 },
      ["^the leader was not reached"] = { leader = 4, address = "x:1" },
    } do
      local _, message, code = rig(function(request)
        return request.to == "x" and DROPPED or refusal("not_leader", hint)
      end):propose "x"
      assert.equal("not_leader", code)
      assert.matches(text, message)
    end
  end)

  it("reports misuse at the caller's line", function()
    local client = rig(script(1))
    for text, fn in pairs {
      ["raft.plain: expected a table"] = function() plain(1) end,
      ["raft.plain: expected an address"] = function() plain "a" end,
      ['did you mean "pool"'] = function() plain { "a:1", pools = 1 } end,
      ["option read"] = function() client:query(1, { read = "x" }) end,
      ["option key"] = function() client:propose(1, { key = "" }) end,
      ["takes no callback"] = function() client:propose(1, print) end,
      ["an address of this client"] = function() client:status(4) end,
      ["with a colon"] = function() client.query {} end,
      ["expected a topic"] = function() client:watch(1, print) end,
      ["option after"] = function() client:watch("", { after = 1 }, print) end,
    } do
      local _, message = pcall(fn)
      assert.matches("^[^:]*plain_spec.lua:%d+: .*" .. text, message)
    end
    assert.equal("invalid", code_of(client:propose { print }))
    assert.equal("denied", code_of(plain { "a:1", tls = "/no/such/folder" }))
  end)
end)
