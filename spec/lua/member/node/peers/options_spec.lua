-- SPDX-License-Identifier: MIT
--
-- Tests the option 'peers' without members: its checks, how a host finds its
-- address, and whom the leader drops.

local core = require "raft.core"
local drop = require "raft.internal.member.node.peers.drop"
local listening = require "raft.internal.member.node.peers.listening"
local options = require "raft.internal.member.node.peers.options"
local raft = require "raft"
local tables = require "raft.internal.support.tables"

local NAMES = { "db-1.test:7101", "db-2.test:7101", "db-3.test:7101" }

describe("the option peers", function ()
  it("is refused with options that contradict it", function ()
    for expected, given in pairs {
      ["needs 3 to 14 addresses, got 2"] = { peers = "a:1,b:1" },
      ["has a:1 twice"] = { peers = "a:1,b:1,a:1" },
      ["can reach, got 0.0.0.0:1"] = { peers = "a:1,b:1,0.0.0.0:1" },
      ["excludes the option create"] = { peers = NAMES, create = true },
      ["excludes the option join"] = { peers = NAMES, join = "a:1" },
      ["excludes the option id"] = { peers = NAMES, id = 1 },
      ["excludes the option witness"] = { peers = NAMES, witness = true },
      ["excludes the option upgrade"] = { peers = NAMES, upgrade = true,
        machine = "raft.kv" },
      ["excludes the option voters"] = { peers = NAMES, voters = 3,
        drop_after = "1s" },
      ["at most 14 addresses, got 140"] = { peers = ("a:1 "):rep(140) },
      ["byte order mark (\\xEF\\xBB\\xBF)"] = { peers = "\239\187\191a:1" },
      ["no-break space"] = { peers = "a:1,\194\160b:1" },
      ["not ASCII (\\xC3\\xA4)"] = { peers = "\195\164:1" },
      ["longer than 127 bytes"] = { peers = ("a"):rep(126) .. ":1" },
      ["dropping members needs"] = { drop_after = "1s" },
      ["forbidding a bootstrap needs"] = { bootstrap = false },
      ["for any id needs the option tls"] = { accept_any_id = true },
    } do
      assert.error_matches(function ()
        raft.node(tables.copy(given, { dir = "/nonexistent/peers" }))
      end, expected, 1, true)
    end
  end)
end)

describe("a host's address", function ()
  local gethostname = core.posix.gethostname
  local IPS = { "192.0.2.1:7101", "127.0.0.1:7101", "192.0.2.3:7101" }
  local PORTS = { "127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103" }

  local is_loopback = core.is_loopback

  before_each(function () core.is_loopback = function () return false end end)

  after_each(function ()
    core.posix.gethostname, core.is_loopback = gethostname, is_loopback
  end)

  local function address(hostname, list, listen, logged)
    local o = { peers = list, listen = listen }
    core.posix.gethostname = function () return hostname end
    local ok, message = options.complete(o, function () return logged end)
    return ok and o.advertise .. (o.is_guessed and "?" or "") or message
  end

  it("is the peer with its name, in any domain and letter case", function ()
    assert.equal(NAMES[2], address("DB-2.lan", NAMES))
    assert.equal(NAMES[2], address("db-2", NAMES, "10.0.0.2:7101", "old:1"))
  end)

  it("is the peer with one of its IP addresses", function ()
    assert.equal(IPS[2], address("x", IPS, "0.0.0.0:7101"))
  end)

  it("depends on the port, if the peers share a host", function ()
    assert.equal(PORTS[2], address("x", PORTS, PORTS[2]))
    assert.equal(PORTS[3], address("x", PORTS, "0.0.0.0:7103"))
    assert.matches("give it advertise", address("x", PORTS))
  end)

  it("is never guessed if the log has one", function ()
    assert.equal(NAMES[3], address("ip-10-0-0-3", NAMES, nil, NAMES[3]))
  end)

  it("is otherwise that of a further host", function ()
    assert.equal("db-4.test:7101?", address("db-4", NAMES))
    assert.equal("db-1.test:7104?", address("db-1", NAMES, "0.0.0.0:7104"))
    assert.equal("127.0.0.4:7101", address("x", IPS, "127.0.0.4:7101"))
    assert.matches("give it advertise", address("x", IPS, "0.0.0.0:7104"))
  end)
end)

describe("a host listens", function ()
  local is_loopback, socket_listen = core.is_loopback, core.socket_listen
  local loopback, unusable

  before_each(function ()
    loopback, unusable = { [NAMES[1]] = true }, {}
    core.is_loopback = function (at) return loopback[at] == true end
    core.socket_listen = function (host)
      return not unusable[host] and { close = function () end } or nil
    end
  end)

  after_each(function ()
    core.is_loopback, core.socket_listen = is_loopback, socket_listen
  end)

  local function choose(given)
    return listening.choose(tables.copy({ peers = NAMES, advertise = NAMES[1],
      tls = "tls" }, given))
  end

  it("everywhere with TLS, if only its own name is loopback", function ()
    assert.same({ "[::]:7101" }, { choose {} })
    assert.same({ NAMES[2] }, { choose { advertise = NAMES[2] } })
    assert.same({ NAMES[1] }, { choose { listen = NAMES[1] } })
    loopback[NAMES[3]] = true
    assert.same({ NAMES[1] }, { choose {} })
    assert.is_true(is_loopback "localhost:1")
    assert.is_false(is_loopback "192.0.2.1:1")
  end)

  it("at a loopback address that was meant as one", function ()
    for _, at in ipairs { "127.0.0.1:7101", "localhost:7101" } do
      loopback = { [at] = true }
      assert.same({ at }, { choose { advertise = at } })
    end
  end)

  it("no wider without TLS or a free port, but names --listen", function ()
    for _, given in ipairs { { tls = false, insecure = true },
      { tls_allow_plain = true }, {} } do
      unusable["0.0.0.0"] = not next(given)
      local listen, warning = choose(given)
      assert.equal(NAMES[1], listen)
      assert.matches("loopback.*%-%-listen", warning)
    end
  end)

  it("at the IPv4 wildcard if the kernel lacks IPv6", function ()
    assert.equal("[::]:7102", choose { listen = "[::]:7102" })
    unusable["::"] = true
    assert.equal("0.0.0.0:7102", choose { listen = "[::]:7102" })
    assert.equal("0.0.0.0:7101", choose {})
  end)
end)

describe("the leader drops", function ()
  local function dropped(further, third, role)
    local members = { { voter = true }, { voter = true },
      tables.copy({ voter = true }, third), tables.copy({ address = "x:1",
        silent = true, heard_age_us = 10 }, further) }
    for id, at in ipairs(NAMES) do
      members[id].address = at
    end
    return members[4] == drop.choose({ peers = NAMES, drop_after = 10 },
      { role = role or "leader", members = members })
  end

  it("an unlisted voter or joiner after that long a silence", function ()
    assert.is_true(dropped { voter = true })
    assert.is_true(dropped { learner = true, joining = true })
    assert.is_false(dropped { voter = true, heard_age_us = 9 })
    assert.is_false(dropped { voter = true, silent = false })
  end)

  it("no learner of an operator", function ()
    assert.is_false(dropped { learner = true })
  end)

  it("nobody unless all peers vote and answer", function ()
    assert.is_false(dropped({ voter = true }, { silent = true }))
    assert.is_false(dropped({ voter = true }, { voter = false }))
    assert.is_false(dropped({ voter = true }, {}, "follower"))
  end)
end)
