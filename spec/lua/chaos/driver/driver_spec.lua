-- SPDX-License-Identifier: MIT
--
-- Tests the drivers through which luaraft chaos runs third-party services, such
-- as Redis: the bytes of requests and responses, and network isolation.

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"
local driver = require "raft.chaos.driver"
local driver_command = require "raft.chaos.driver.command"
local etcd = require "raft.chaos.driver.etcd"
local redis = require "raft.chaos.driver.redis"
local service_calls = require "raft.internal.chaos.external.calls"

local function http(code, body)
  return ("HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s"):format(code, #body,
    body)
end

describe("the driver of etcd", function ()
  it("distinguishes a successful cas from a failed one", function ()
    local cas = { "cas", "x", 1, 2 }
    assert.same({ "ok", true, "rest" }, { etcd.decode(http("200 OK",
      '{"succeeded":true}') .. "rest", cas) })
    assert.same({ "ok", false, "" }, { etcd.decode(http("200 OK",
      '{"header":{}}'), cas) })
  end)

  it("reads values, and nil for a missing key", function ()
    local get = { "get", "x" }
    assert.same({ "ok", 7, "" }, { etcd.decode(http("200 OK",
      '{"kvs":[{"value":"Nw=="}]}'), get) })
    assert.same({ "ok", nil, "" }, { etcd.decode(http("200 OK", "{}"), get) })
    local chunks = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
      .. "2\r\n{}\r\n0\r\n\r\n"
    assert.equal("ok", (etcd.decode(chunks, get)))
    assert.equal("more", (etcd.decode(chunks:sub(1, -8), get)))
  end)

  it("treats the outcome of an error as unknown", function ()
    assert.equal("failed", (etcd.decode(http("503 Unavailable", "{}"),
      { "set", "x", 1 })))
  end)
end)

describe("the driver of Redis", function ()
  it("tries another server only if the request had no effect", function ()
    assert.equal("refused", (redis.decode "-READONLY a replica\r\n"))
    assert.equal("failed", (redis.decode "-ERR who knows\r\n"))
  end)

  it("pings replicas before they take the primary for dead", function ()
    local words = redis.start { id = 1, leader = 1, host = "h", port = 1,
      dir = "d" }
    local seconds = { ["--repl-ping-replica-period"] = 10 } -- Redis's default
    for i, word in ipairs(words) do
      seconds[word] = tonumber(words[i + 1]) or seconds[word]
    end
    assert.is_true(seconds["--repl-ping-replica-period"] * 3
      < seconds["--repl-timeout"])
  end)

  it("reads only complete values", function ()
    assert.same({ "ok", 12, "+" }, { redis.decode "$2\r\n12\r\n+" })
    assert.same({ "ok", nil, "" }, { redis.decode "$-1\r\n" })
    assert.equal("more", (redis.decode "$2\r\n12\r"))
  end)
end)

describe("the driver of command lines", function ()
  it("distinguishes success, failure and an unknown outcome", function ()
    local lines = driver_command { start = "true", get = "cat {key}" }
    local get = { "get", "it's" }
    assert.equal([[cat 'it'\''s']], lines.encode(get))
    assert.same({ "ok", 7, "" }, { lines.decode("0\n7\n", get) })
    assert.equal("refused", (lines.decode("75\n", get)))
    assert.equal("failed", (lines.decode("1\n7", get)))
  end)

  it("preserves text in braces inside a value", function ()
    local lines = driver_command { start = "true", get = "printf %s {key}" }
    local path, key = os.tmpname(), "{dir} $(echo {host})"
    finally(function () os.remove(path) end)
    local request = lines.connect { id = 1, dir = path, host = "h" }
    assert.is_true(request:send(lines.encode { "get", key }))
    request.process:ended(10e6)
    assert.equal("0\n" .. key, request:receive())
  end)
end)

describe("values in a service that stores text", function ()
  -- Each row has a value, and the text that the service stores for it.
  local STORED = {
    { "007", "007" }, { "0x10", "0x10" }, { "a b", "a b" }, { "é", "é" },
    { "1.", "1." }, { "nan", "nan" }, { "\255\1", "\255\1" },
    { "12", '"12"' }, { "1e3", '"1e3"' }, { "3.10", '"3.10"' }, { "", '""' },
    { " 5 ", '" 5 "' }, { "x\n", '"x\n"' }, { '"12"', '""12""' },
    { "true", '"true"' }, { true, "true" }, { false, "false" },
    { 12, "12" }, { -7, "-7" }, { 0.5, "0.5" }, { 1e300, "1e+300" },
    { 2 ^ 53 - 1, "9007199254740991" },
  }

  it("are read back as they were written", function ()
    local lines = driver_command { start = "true", get = "get {key}",
      set = "set {value}", cas = "cas {value} {new}" }
    for _, row in ipairs(STORED) do
      local value, text = row[1], row[2]
      local get, set = { "get", "x" }, { "set", "x", value }
      assert.equal(("*4 $3 SET $1 x $%d "):format(#text):gsub(" ", "\r\n")
        .. text .. "\r\n$3\r\nGET\r\n", redis.encode(set))
      assert.same({ "ok", value, "" }, { redis.decode(("$%d\r\n%s\r\n"):format(
        #text, text)) })
      local base64 = etcd.encode(set):match '"value":"([^"]*)"'
      assert.same({ "ok", value, "" }, { etcd.decode(http("200 OK",
        ('{"kvs":[{"value":"%s"}]}'):format(base64)), get) })
      assert.equal("set '" .. text .. "'", lines.encode(set))
      assert.same({ "ok", value, "" }, { lines.decode("0\n" .. text .. "\n",
        get) })
    end
  end)

  it("may be numbers that the service writes in its own way", function ()
    assert.same({ "ok", 5, "" }, { redis.decode "$3\r\n5.0\r\n" })
    assert.same({ "ok", 13, "" }, { redis.decode ":13\r\n" })
    assert.same({ "ok", "13", "" }, { redis.decode "+13\r\n" })
  end)

  it("cannot be tables, nor missing", function ()
    for _, row in ipairs { { {}, "a table" }, { nil, "nothing" } } do
      local _, problem = pcall(etcd.encode, { "set", "x", row[1] })
      assert.equal("the driver stores strings, finite numbers and booleans, got"
        .. " " .. row[2], problem.not_applicable)
    end
  end)
end)

describe("a custom driver", function ()
  -- Each row has a driver method, invalid return values, and the expected
  -- error.
  local WRONG = {
    { "start", { {} }, "a table of words, got a table" },
    { "start", { "sleep 10" }, 'a table of words, got the string "sleep 10"' },
    { "encode", {}, "a string, got nothing" },
    { "decode", { true }, '"more", "ok" with a result and the rest of the'
      .. ' bytes, "refused" or "failed", got the boolean true' },
    { "decode", { "ok", 1 }, '"more", "ok" with a result and the rest of the'
      .. ' bytes, "refused" or "failed", got the string "ok" alone' },
    { "promote", { { { id = 1 } } }, "a table of { id = …, bytes = … }, got a"
      .. " table" },
  }

  it("gets an error if one of its functions returns an invalid value",
      function ()
    local unpack = rawget(table, "unpack") or rawget(_G, "unpack")
    for _, row in ipairs(WRONG) do
      local method, returned, told = unpack(row)
      local made = { name = "mine", start = print, encode = print,
        decode = print }
      made[method] = function () return unpack(returned) end
      local line = debug.getinfo(made[method], "S").linedefined
      local ok, message = pcall(driver.load(made)[method])
      assert.is_false(ok)
      assert.equal(("spec/lua/chaos/driver/driver_spec.lua:%d: driver mine: %s:"
        .. " expected %s"):format(line, method, told), message)
    end
  end)
end)

describe("a driver with encode and decode", function ()
  local function old(fields)
    fields.start, fields.encode, fields.decode = print, print, print
    return driver.load(fields)
  end

  it("may use the names of other fields for itself", function ()
    local loaded = old { user = "admin", ports = 7, ready = true, call = print }
    assert.same({}, { loaded.user, loaded.ports, loaded.ready })
    assert.not_equal(print, loaded.call)
    assert.equal("admin", old { user = "admin", hooks = true }.user)
  end)

  it("may replace a function of a built-in driver", function ()
    local function load(fields)
      fields.binaries = {}
      return driver.load(setmetatable(fields, { __index = redis }))
    end
    assert.equal(redis.call, load { start = print }.call)
    assert.not_equal(redis.call, load { encode = print }.call)
    assert.not_equal(redis.appoint, load { promote = print }.appoint)
    assert.is_nil(load { promote = false }.appoint)
  end)

  it("finds the requests about leaders in the built-in drivers", function ()
    local requests = redis.promote { nodes = 2, leader = 2,
      host_of = function () return "h" end,
      port_of = function (to, from) return to * 10 + from end }
    assert.same({ 2, 1 }, { requests[1].id, requests[2].id })
    assert.matches("NO\r\n$3\r\nONE", requests[1].bytes, 1, true)
    assert.matches("h\r\n$2\r\n21", requests[2].bytes, 1, true)
    assert.matches("^POST /v3/maintenance/status", etcd.role_request)
    local status = '{"header":{"member_id":"5"},"leader":"%s","raftTerm":"3"}'
    assert.equal(3, etcd.decode_role(http("200 OK", status:format "5")))
    assert.is_false(etcd.decode_role(http("200 OK", status:format "6")))
    assert.is_nil(etcd.decode_role "HTTP/1.1 200")
  end)
end)

describe("a changed driver", function ()
  it("has the fields of both", function ()
    local loaded = driver.load { "etcd", binaries = {},
      faults = { disk = true }, settings = { a = 1.5, b = false } }
    assert.same({ "etcd", true, { a = "1.5", b = "false" }, "linearizable" },
      { loaded.name, loaded.faults.disk, loaded.settings,
        loaded.options.reads })
    assert.is_nil(etcd.faults)
  end)

  it("is refused if a field has an invalid value", function ()
    local own = { add_member = "ADD %d", remove_member = {}, may_exit = { 7 },
                  serves_clients = true, keeps_files = { "log" },
                  never_prints = { "[" }, several_leaders = {},
                  time_limits = { call = 3 }, isolation = "docker",
                  faults = { disk = "hard" } }
    for name, value in pairs(own) do
      local _, message = pcall(driver.load, { name = "mine", start = print,
        call = print, [name] = value })
      assert.matches("^driver mine: " .. name .. ": ", message)
    end
  end)

  it("gets a remark for what probably has no effect", function ()
    local stderr, said = io.stderr, {}
    finally(function () rawset(io, "stderr", stderr) end)
    rawset(io, "stderr", { write = function (_, ...)
      table.insert(said, table.concat { ... })
    end })
    driver.load { start = print, call = print, never_print = {} }
    assert.matches('^remark: .*mean "never_prints"', table.remove(said))
    driver.load { start = print, call = print, never_prints = { "a|b" } }
    assert.matches('^remark: .*"or" in "a|b"', table.remove(said))
    driver.load { start = print, call = print, never_prints = { "a%|b" },
      calls = 0, parse = print }
    assert.same({}, said)
  end)

  it("gets an error for a mistake", function ()
    for text, changes in pairs {
      ["fault.*faults"] = { fault = {} },
      ["disks.*disk"] = { faults = { disks = true } },
      ["one of linearizable, serializable"] = { options = { reads = "x" } },
      ["settings: expected strings"] = { settings = { a = {} } },
      ["ports: expected a list"] = { ports = { peer = 1 } },
      ["ready: expected a function"] = { ready = "yes" },
    } do
      changes[1] = "etcd"
      assert.matches("^driver.*" .. text,
        select(2, pcall(driver.load, changes)))
    end
  end)
end)

describe("a client of a service", function ()
  it("receives nothing from a member during a partition, and times it",
      function ()
    local now, is_cut, answer = 0, false, ""
    local calls = service_calls.new { member_count = 1, driver = driver.load {
        start = print, encode = tostring, decode = redis.decode,
        connect = function ()
          return { fd = -1, send = function () return true end,
            close = function () end, receive = function () return answer end }
        end },
      now = function () return now end,
      connection_to = function () return connection.new {} end,
      target = function () return 1 end,
      is_cut = function () return is_cut end }
    local client = calls:client()
    calls:invoke(client, "write", select(2, core.encode { "set", "x" }), 1000)
    calls:run_once()
    is_cut, answer = true, "+7\r\n"
    calls:run_once()
    assert.is_nil(calls:take(client))
    now = 1000
    calls:run_once()
    assert.equal("timeout", calls:take(client).code)
  end)

  it("that is bound to one member takes a refusal at once", function ()
    local calls = service_calls.new { member_count = 2,
      now = function () return 0 end,
      driver = { call = function (conn) conn:refuse "a follower" end },
      connection_to = function () return connection.new {} end,
      target = function (id) return id end, is_cut = function () end }
    local client = calls:client()
    calls:pin(client, 2)
    calls:invoke(client, "read", select(2, core.encode { "get", "x" }))
    calls:run_once()
    assert.equal("not_leader", calls:take(client).code)
    assert.equal(1, calls.heard[2].refusals)
  end)

  for _, failure in ipairs { "conn:fail", "a timeout", "a reset" } do
    it("moves after " .. failure .. ", unless it was given a home", function ()
      local now, asked = 0, {}
      local made = driver.load { start = print, encode = tostring,
        decode = redis.decode, connect = function ()
          return { fd = -1, send = function () return true end,
            close = function () end, receive = function () return "" end }
        end }
      local calls = service_calls.new { member_count = 2,
        driver = { call = function (conn, command)
          table.insert(asked, conn.place.id)
          if failure == "conn:fail" then
            conn:fail "no"
          end
          made.call(conn, command)
        end },
        now = function () return now end,
        connection_to = function (id) return connection.new { id = id } end,
        target = function (id) return id end, is_cut = function () end }
      local any, named = calls:client(), calls:client(nil, 1)
      for _, client in ipairs { any, any, named, named } do
        calls:invoke(client, "write", select(2, core.encode { "set" }), 1000)
        calls:run_once()
        if failure == "a reset" then
          calls:reset(1)
        end
        now = now + 1000
        calls:run_once()
      end
      assert.same({ 1, 2, 1, 1 }, asked)
    end)
  end

  it("returns home after half a second, unless a leader is appointed",
      function ()
    for has_leader, expected in pairs { [false] = "1221", [true] = "1222" } do
      local now, asked = 0, {}
      local calls = service_calls.new { member_count = 2,
        driver = { has_leader = has_leader, call = function (conn)
          table.insert(asked, conn.place.id)
          return asked[2] or conn:refuse "not yet"
        end },
        now = function () return now end,
        connection_to = function (id) return connection.new { id = id } end,
        target = function (id) return id end, is_cut = function () end }
      local client = calls:client(nil, 1)
      for _ = 1, 3 do
        calls:invoke(client, "read", select(2, core.encode { "get", "x" }))
        repeat
          calls:run_once()
          now = now + 0.2e6
        until calls:take(client)
      end
      assert.equal(expected, table.concat(asked))
    end
  end)

  it("without a name is described without a memory address",
    function ()
      assert.equal("driver of the scenario: expected a function 'start', got"
        .. " nothing", select(2, pcall(driver.load, {})))
    end)
end)

describe("the ports that all peers of a member share", function ()
  local proxy = require "raft.internal.chaos.external.proxy"
  local links = require "raft.internal.chaos.external.links"
  local places = require "raft.internal.chaos.external.places"

  local function options(cuts)
    return { driver = { cuts = cuts, faults = {}, peer_port = 100 }, dir = "d",
      port = 100, member_count = 2 }
  end

  after_each(function ()
    mock.revert(proxy)
  end)

  it("are selected by the word shared_ports", function ()
    stub(proxy, "new", function (given) return given end)
    for cuts, kind in pairs { shared_ports = "function", [true] = "nil" } do
      local network = links.new(options(cuts), {})
      network:open()
      assert.equal(kind, type(network.proxy.sender))
    end
  end)

  it("are returned by shared_port_of", function ()
    local place = places.new(options(), links.new(options(), {})):of(1)
    assert.same(202, place.shared_port_of(2))
  end)
end)
