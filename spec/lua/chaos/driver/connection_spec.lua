-- SPDX-License-Identifier: MIT
--
-- Tests the connections of drivers, with this process as the server.

local base64 = require "raft.chaos.driver.base64"
local binary = require "raft.chaos.driver.binary"
local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"
local http = require "raft.chaos.driver.http"
local json = require "raft.chaos.driver.json"
local shell = require "raft.chaos.driver.shell"
local wire = require "raft.internal.chaos.external.wire"

describe("the connection of a driver", function()
  local listener, server, conn, heard

  local function new(handshake)
    conn = connection.new({ host = "127.0.0.1", port = listener.port,
      ports = { admin = listener.port }, wrap = function(words)
        return words
      end }, handshake)
  end

  before_each(function()
    listener, server, heard = wire.listen "127.0.0.1", nil, ""
    new()
  end)

  after_each(function()
    connection.close(conn)
    listener.close()
    if server then
      server:close()
    end
  end)

  -- Runs a task. Once the server has heard something, it sends the next piece
  -- in each turn; false closes the connection.
  local function run(task, pieces)
    local ends, before = core.now() + 30e6, #heard
    connection.begin(conn, task)
    repeat
      local outcome, result = connection.step(conn)
      if outcome then
        return outcome, result
      end
      server = listener.accept() or server
      heard = heard .. (server and server:receive() or "")
      local piece = nil
      if #heard > before then
        piece = table.remove(pieces or {}, 1)
      end
      if piece then
        server:send(piece)
      elseif piece == false then
        server:close()
      end
    until core.now() > ends
  end

  local function echo(own)
    own:send "?"
    return own:line()
  end

  for _, method in ipairs { "read", "line", "read_all" } do
    it("copies a large answer only a few times in " .. method, function()
      local piece, count = ("x"):rep(10000), 0
      conn.is_foreign = true
      conn.wire = { close = function() end, receive = function()
        count = count + 1
        return count <= 100 and piece or count == 101 and "\n" or nil
      end }
      finally(function() collectgarbage "restart" end)
      collectgarbage "stop"
      local before_kib = collectgarbage "count"
      local _, got = run(function(own) return own[method](own, 1000000) end)
      assert.equal(method == "read_all" and 1000001 or 1000000, #got)
      assert.is_true(collectgarbage "count" - before_kib < 15000)
    end)
  end

  it("gives a decoder all bytes that wait, also before the end", function()
    local pieces = { "a", "b", "", "c", "d" }
    assert.same({ "ok", "ab abcd" }, { run(function(own)
      own.wire = { out = "", close = function() end,
        receive = function() return table.remove(pieces, 1) end }
      return connection.more(own) .. " " .. connection.more(own)
    end) })
  end)

  it("reads what arrives in any pieces", function()
    local pieces = {}
    for char in ("one\r\ntwo\n\0\255rest"):gmatch "." do
      pieces[#pieces + 1] = char
    end
    pieces[#pieces + 1] = false
    assert.same({ "ok", { "one", "two", "", "\0\255", "rest" } },
      { run(function(own)
        return { echo(own), own:line(), own:read(0), own:read(2),
                 own:read_all() }
      end, pieces) })
  end)

  it("sends more than a socket holds", function()
    local big, count = ("x"):rep(8e6), 0
    connection.begin(conn, function(own)
      own:send(big)
      own:line()
    end)
    local ends = core.now() + 30e6
    while count < #big and core.now() < ends do
      connection.step(conn)
      server = server or listener.accept()
      count = count + #(server and server:receive() or "")
    end
    assert.equal(#big, count)
  end)

  it("has one handshake and one state until it ends", function()
    new(function(own)
      assert.same({}, own.state)
      own.state.token = echo(own)
    end)
    local function token(own)
      return own.state.token
    end
    assert.same({ "ok", "a" }, { run(token, { "a\n" }) })
    assert.same({ "ok", "a" }, { run(token) })
    server:close()
    core.poll({ conn.wire.fd }, {}, 10e6)
    assert.same({ "ok", "b" }, { run(token, { "b\n" }) })
  end)

  it("knows whether a request may have had an effect", function()
    assert.equal("ended", (run(echo, { false })))
    new(echo)
    assert.equal("unreachable", (run(echo, { false })))
    new(function(own) own:fail "no login" end)
    assert.same({ "refused", "no login" }, { run(echo) })
    new()
    assert.same({ "failed", "why" }, { run(function(own)
      own:fail "why"
      error "goes on"
    end) })
    listener.close()
    assert.equal("unreachable", (run(echo)))
  end)

  it("opens a named port without a handshake, for one task", function()
    new(function() end)
    local admin
    assert.same({ "ok", "a" }, { run(function(own)
      admin = own:open "admin"
      return echo(admin)
    end, { "a\n" }) })
    assert.equal(-1, admin.wire.socket:fd())
    assert.is_nil(conn.wire)
  end)

  it("runs programs", function()
    assert.same({ "ok", { 3, ("x"):rep(200000), "e\n" } }, { run(function(own)
      return { own:run { "sh", "-c",
        "head -c 200000 /dev/zero | tr '\\0' x; echo e >&2; exit 3" } }
    end) })
  end)

  it("raises misuse at the driver's line", function()
    for text, task in pairs {
      ["conn:send: expected a string"] = function(own) own:send(7) end,
      ["conn:read: expected a number"] = function(own) own:read(-1) end,
      ["conn:open: expected a name"] = function(own) own:open "x" end,
    } do
      assert.matches("connection_spec.lua:%d+: " .. text,
        select(2, pcall(run, task)))
    end
  end)

  it("speaks HTTP", function()
    local function get(own)
      local status, body = http.request(own, "GET", "/a", nil, { A = "b" })
      return status .. " " .. body
    end
    for _, row in ipairs {
      { "200 hi", "HTTP/1.1 200 OK\r\ncontent-LENGTH:2\r\n\r\nh", "i" },
      { "204 ", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 None\r\n\r\n" },
      { "404 abc", "HTTP/1.1 404 No\r\nTransfer-Encoding: chunked\r\n\r\n",
        "2;x\r\nab\r\n1\r\nc\r\n0\r\nTrailer: 1\r\n\r\n" },
      { "200 all", "HTTP/1.0 200 OK\r\n\r\nall", false },
      { "expected an HTTP response, got +OK", "+OK\r\n" },
    } do
      assert.equal(table.remove(row, 1), (select(2, run(get, row))))
    end
    assert.matches("^GET /a HTTP/1.1\r\nHost: 127.0.0.1:" .. conn.port
      .. "\r\nAccept%-Encoding: identity\r\nA: b\r\n\r\nGET", heard)
    assert.matches("expected no line break", select(2, pcall(http.request, conn,
      "GET", "/", nil, { A = "b\r\nC: d" })))
  end)

  for _, row in ipairs {
    { "an empty body", nil, { host = "a" }, "Content-Length: 0\r\n\r\n" },
    { "the caller's length", "x", { HOST = "a", ["content-length"] = 1 },
      "content-length: 1\r\n\r\nx" },
    { "chunks", "0\r\n\r\n", { Host = "a", ["Transfer-Encoding"] = "chunked" },
      "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n" },
  } do
    it("sends one host and one length with " .. row[1], function()
      run(function(own) return http.request(own, "POST", "/", row[2], row[3])
        end, { "HTTP/1.1 204 None\r\n\r\n" })
      assert.equal("POST / HTTP/1.1\r\nHost: a\r\nAccept-Encoding: identity\r\n"
        .. row[4], heard)
    end)
  end

  it("sends no fragment, and the caller's encoding", function()
    run(function(own)
      return http.request(own, "GET", "/a?b#c", nil,
        { Host = "a", ["accept-encoding"] = "br" })
    end, { "HTTP/1.1 204 None\r\n\r\n" })
    assert.equal("GET /a?b HTTP/1.1\r\nHost: a\r\naccept-encoding: br\r\n\r\n",
      heard)
  end)

  it("reads folded headers and padded sizes", function()
    assert.same({ "ok", { 200, "abc",
      { a = "b c: d e", ["transfer-encoding"] = "chunked" } } },
      { run(function(own) return { http.request(own, "GET", "/") } end,
        { "HTTP/1.1 200 OK\r\nA: b\r\n  c: d\r\n\te\r\nTransfer-Encoding:\r\n"
          .. " chunked\r\n\r\n0000000000000002\r\nab\r\n 1 \r\nc\r\n"
          .. "0000000000000000\r\n\r\n" }) })
  end)

  it("joins the repeated headers of a response", function()
    assert.same({ "ok", { vary = "a, b",
      ["content-length"] = "0" } }, { run(function(own)
      return (select(3, http.request(own, "GET", "/")))
    end, { "HTTP/1.1 200 OK\r\nVary: a\r\nvary: b\r\n"
      .. ("Content-Length: 0\r\n"):rep(2) .. "\r\n" }) })
  end)

  it("puts the last cookie first, and lists all", function()
    local first = "a=1; Expires=Wed, 01 Jan 2098 00:00:00 GMT"
    local _, headers = run(function(own)
      return (select(3, http.request(own, "GET", "/")))
    end, { "HTTP/1.1 204 OK\r\nSet-Cookie: " .. first
      .. "\r\nset-cookie: b=2; Path=/\r\n\r\n" })
    assert.same({ ["set-cookie"] = "b=2; Path=/, " .. first }, headers)
    assert.same({ first, "b=2; Path=/" }, headers.cookies)
    assert(require("raft.core").encode(headers))
  end)

  for head, is_kept in pairs { ["1.0 200 OK"] = false, ["1.1 200 OK"] = true,
      ["1.1 200 OK\r\nConnection: Close"] = false,
      ["1.0 200 OK\r\nConnection: Keep-Alive"] = true } do
    it((is_kept and "stays" or "is replaced") .. " after HTTP/"
      .. head:gsub("\r\n", ", "), function()
      assert.same({ "ok", { is_kept, "token" } }, { run(function(own)
        own.state.token = "token"
        http.request(own, "GET", "/")
        local first = own.wire
        own:send "GET"
        return { own.wire == first, own.state.token }
      end, { "HTTP/" .. head .. "\r\nContent-Length: 0\r\n\r\n" }) })
    end)
  end
end)

describe("the integers of drivers", function()
  it("are big-endian and signed", function()
    for _, row in ipairs { { 258, "\0\0\1\2" }, { -101, "\255\255\255\155" },
                           { 2 ^ 40 + 1, "\0\0\1\0\0\0\0\1" } } do
      assert.equal(row[2], binary.pack(row[1], #row[2]))
      assert.equal(row[1], binary.unpack(row[2]))
      assert.equal(row[1], binary.unpack("x" .. row[2] .. "y", 2, #row[2]))
    end
  end)
end)

describe("the texts of drivers", function()
  it("can be base 64", function()
    for text, digits in pairs { [""] = "", f = "Zg==", fo = "Zm8=",
                                ["\0\255\254a"] = "AP/+YQ==" } do
      assert.equal(digits, base64.encode(text))
      assert.equal(text, base64.decode(digits))
      assert.equal(text, base64.decode((digits:gsub("=", ""))))
    end
    assert.equal("\0\255\254a", base64.decode "AP_-YQ")
    assert.equal("foobar", base64.decode "Zm9v\r\nYmFy\n")
  end)

  it("can be JSON", function()
    assert.same({ a = { 1, "b" } }, json.decode(json.encode { a = { 1, "b" } }))
    local value, message = json.decode "<html>"
    assert.is_nil(value)
    assert.matches("invalid JSON", message)
  end)
end)

describe("a shell command of a driver", function()
  it("tells whether it succeeded, and quotes its words", function()
    assert.is_true(shell.run("test %s = 'a b'", "a b"))
    assert.is_false(shell.run("test %s = a", "a; true"))
  end)
end)
