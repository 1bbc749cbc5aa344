-- SPDX-License-Identifier: MIT
--
-- Tests the exact size limit of a command through each interface, and that a
-- command of the maximum size reaches every log.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local probe = require "raft.probe"
local raft = require "raft"

local LIMIT = 4096
local HEAD = 80 -- bytes of an entry header (core/wire/entry.h)
local PORT = 7100

local function encoded(value)
  return assert(select(2, core.encode(value)))
end

-- Builds a command whose encoding has exactly 'size' bytes.
local function command_of(size)
  local command = { "set", "k", "" }
  command[3] = ("x"):rep(size - #encoded { "set", "k", ("x"):rep(1000) }
    + 1000)
  assert(#encoded(command) == size)
  return command
end

local AT = command_of(LIMIT - HEAD)
local PAST = command_of(LIMIT - HEAD + 1)
local WORDS = ("expected a value of at most %d bytes, got one of %d"):format(
  LIMIT - HEAD, LIMIT - HEAD + 1)

describe("a command at the limit of an entry", function ()
  local cluster

  after_each(function ()
    cluster:close()
  end)

  it("is served under limits that are smaller than a status", function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv",
      limits = { entry_bytes = "1KiB", connection_bytes = "1KiB" } } }
    cluster:start_all()
    local client = cluster:client()
    assert(client:propose { "set", "k", 1 })
    client:close()
  end)

  it("may consist of over a million values #slow", function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv",
      limits = { entry_bytes = "2MiB" } } }
    cluster:start_all()
    local client, values = cluster:client(), {}
    for n = 1, 1100000 do
      values[n] = 1
    end
    assert.same({ true, false }, { client:propose { "cas", "k", 1, values } })
    assert.equal("too_large", (select(3, client:query { values, values })))
    client:close()
  end)

  for _, module in ipairs(Cluster.CLIENTS) do
    it("is refused by name far beyond connection_bytes, for " .. module,
      function ()
        cluster = Cluster.new { count = 1, member = { machine = "raft.kv",
          limits = { entry_bytes = "4KiB", connection_bytes = "4KiB" } } }
        cluster:start_all()
        local client = cluster:client(nil, module)
        local large = { "set", "k", ("x"):rep(1000000) }
        assert.equal("too_large", (select(3, client:propose(large))))
        assert.equal("too_large", (select(3, client:query(large))))
        assert(client:propose { "set", "k", 1 })
        client:close()
      end)
  end

  it("is refused without being kept, and the next request is served",
    function ()
      cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
      cluster:start_all()
      cluster:ready()
      local socket = assert(probe.socket_connect(cluster.host, PORT + 1))
      local large = encoded { 0, 7, "propose", { ("x"):rep(9000000) } }
      assert(probe.socket_send(socket, large
        .. encoded { 0, 8, "query", { { "get", "k" } } }))
      local text = ""
      while not text:find("\148\1\8\192", 1, true) do
        local more = assert(probe.socket_receive(socket, 60000))
        assert(more ~= "", "the member has closed the connection")
        text = text .. more
      end
      probe.socket_close(socket)
      assert.matches("^\148\1\7.*entry_bytes%), got one of " .. #large, text)
    end)

  it("goes through to every log, and one byte more is refused with both "
    .. "sizes", function ()
    cluster = Cluster.new { steady = true, member = { machine = "raft.kv",
      limits = { entry_bytes = "4KiB", append_bytes = "4KiB" } } }
    cluster:start_all()
    local leader = cluster:ready()
    local client = cluster:client()
    assert(client:propose { "set", "k", "before" })
    local last = cluster:status(leader).last
    local ok, message, code = client:propose(PAST)
    assert.same({ "too_large", WORDS }, { code, message, ok })
    assert.equal(last, cluster:status(leader).last)
    assert(client:propose(AT))
    assert.equal(last + 1, cluster:status(leader).last)

    -- Send [0, 7, "propose", [command]], as a client in another language would.
    local socket = assert(probe.socket_connect(cluster.host, PORT + leader))
    for _, one in ipairs { { PAST, WORDS }, { AT } } do
      assert(probe.socket_send(socket, encoded { 0, 7, "propose",
        { one[1] } }))
      local text = assert(probe.socket_receive(socket, 60000))
      assert.equal(one[2] ~= nil, text:find("expected a value of at most", 1,
        true) ~= nil)
      assert.truthy(text:find(one[2] or "\148\1\7\192", 1, true))
    end
    probe.socket_close(socket)
    assert.equal(last + 2, cluster:status(leader).last)

    -- The command is in every log and survives a restart.
    for id = 1, 3 do
      cluster:kill(id)
      cluster:wait_end(id)
    end
    cluster:start_all()
    cluster:ready()
    local rows = cluster:settle()
    assert.equal(rows[1].state_hash, rows[2].state_hash)
    assert.equal(rows[1].state_hash, rows[3].state_hash)
    for id = 1, 3 do
      local one = assert(raft.client { cluster.addresses[id],
        session = false, timeout = "60s" })
      local done, found = one:query({ "get", "k" }, { read = "stale" })
      assert(done, found)
      assert.equal(AT[3], type(found) == "table" and found[1] or found)
      one:close()
    end
    client:close()
  end)
end)
