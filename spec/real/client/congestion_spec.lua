-- SPDX-License-Identifier: MIT
--
-- Tests results that arise faster than their client reads them.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local decode = require "raft.internal.client.pure.decode"
local probe = require "raft.probe"

local PORT = 7100
local CALLS = 30 -- their results exceed the socket buffers and 9 MiB
local VALUE = ("x"):rep(900000)
local OVERLOADED, UNKNOWN = 4, 7
local SMALL = { connection_bytes = "1MiB", unapplied_bytes = "1MiB" }

local function encoded(value)
  return (select(2, assert(core.encode(value))))
end

-- Reads CALLS responses from a socket, and counts the errors by their number.
local function count_errors(socket)
  local errors, chunk = {}, ""
  for _ = 1, CALLS do
    local parts, state = {}, {}
    local last = decode.scan(state, chunk)
    while not last do
      parts[#parts + 1] = chunk
      chunk = assert(probe.socket_receive(socket, Cluster.WAIT * 1000))
      assert(chunk ~= "", "the member has closed the connection")
      last = decode.scan(state, chunk)
    end
    parts[#parts + 1], chunk = chunk:sub(1, last), chunk:sub(last + 1)
    local response = select(2, assert(core.decode(table.concat(parts))))
    if response[3] == core.null then
      assert.is_true(response[4] == VALUE)
    else
      errors[response[3][1]] = (errors[response[3][1]] or 0) + 1
    end
  end
  return errors
end

describe("many large results at once", function ()
  local cluster, client

  -- Stores VALUE under the keys from 1 to CALLS.
  local function start(given, limits, options)
    given.count, given.steady = given.count or 1, true
    given.member = { machine = "raft.kv", limits = limits }
    cluster = Cluster.new(given)
    cluster:start_all()
    cluster:ready()
    client = cluster:client(options)
    for n = 1, CALLS do
      assert(client:propose { "set", n, VALUE })
    end
  end

  after_each(function ()
    client:close()
    cluster:close()
  end)

  -- The client reads no answer until all its commands are applied.
  local function delete_all(has_keys)
    local calls, before = {}, cluster:status(1).applied
    for n = 1, CALLS do
      calls[n] = client:send_propose({ "delete", n },
        { key = has_keys and "key " .. n or nil })
    end
    client:step "1ms"
    cluster:wait("the commands", function ()
      return cluster:status(1).applied >= before + CALLS
    end)
    return calls
  end

  local function expect_results(calls)
    for n = 1, CALLS do
      local ok, result = calls[n]:wait()
      assert(ok, result)
      assert.is_true(result == VALUE)
    end
  end

  it("wait in the reserve for a client without a session", function ()
    start({}, nil, { session = false })
    expect_results(delete_all())
  end)

  it("come from the session if the reserve is full", function ()
    start({}, SMALL)
    expect_results(delete_all())
  end)

  it("come from their keys if the reserve is full, over TLS", function ()
    start({ tls = true }, SMALL, { session = false })
    expect_results(delete_all(true))
  end)

  it("are made again for queries if the reserve is full", function ()
    start({}, SMALL)
    local calls = {}
    for n = 1, CALLS do
      calls[n] = client:send_query { "get", n }
    end
    expect_results(calls)
  end)

  -- Sends 'opening', and then a request for each key.
  local function send_all(socket, opening, method, name)
    local requests = { opening }
    for n = 1, CALLS do
      requests[n + 1] = encoded { 0, n, method, { { name, n } } }
    end
    assert(probe.socket_send(socket, table.concat(requests)))
  end

  -- Does so on a new connection.
  local function ask_all(id, opening, method, name)
    local socket = assert(probe.socket_connect(cluster.host, PORT + id))
    send_all(socket, opening, method, name)
    finally(function () probe.socket_close(socket) end)
    return socket
  end

  it("are not kept for a client that does not read, whose further queries "
    .. "are refused", function ()
    start({}, SMALL)
    local socket = ask_all(1, "", "query", "get")
    local function await_answers(count)
      return cluster:wait("the answers", function ()
        local queries = cluster:status(1).queries
        return (queries.ok or 0) + (queries.overloaded or 0) == count
          and (queries.overloaded or 0)
      end)
    end
    local dropped = await_answers(CALLS)
    assert.is_true(dropped > CALLS / 2, dropped)
    assert(probe.socket_send(socket, encoded { 0, 0, "query",
      { { "get", "nothing" } } }))
    assert.equal(dropped + 1, await_answers(CALLS + 1))
    assert.same({ [OVERLOADED] = dropped }, count_errors(socket))
  end)

  it("are replaced by unknown if their commands were applied", function ()
    start({}, SMALL)
    local before = cluster:status(1).applied
    local socket = ask_all(1, "", "propose", "delete")
    cluster:wait("the commands", function ()
      return cluster:status(1).applied >= before + CALLS
    end)
    local errors = count_errors(socket)
    assert.same({ [UNKNOWN] = assert(errors[UNKNOWN]) }, errors)
  end)

  it("do not close a connection that fills and drains many times", function ()
    start({}, { connection_bytes = "1MiB", unapplied_bytes = "1MiB",
      connection_requests = CALLS, waits = 1 })
    local socket = ask_all(1, "", "query", "get")
    for _ = 1, 8 do
      count_errors(socket)
      send_all(socket, "", "query", "get")
    end
    count_errors(socket)
  end)

  it("pass through a follower #slow", function ()
    start { count = 3 }
    local before = select(2, cluster:ready()).applied
    local socket = ask_all(2, encoded { 2, "forward", { 1 } }, "propose",
      "delete")
    cluster:wait("the results to be passed on", function ()
      local status = cluster:status(1)
      return status.applied >= before + CALLS
        and status.forwarded_connections == 0
    end)
    assert.same({}, count_errors(socket))
  end)
end)
