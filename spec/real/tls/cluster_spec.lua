-- SPDX-License-Identifier: MIT
--
-- Tests whole clusters with TLS: migrating from plain text, administration,
-- joining and recovery.

local Site = require "spec.real.tls.site"
local command_line = require "spec.support.command_line"
local raft = require "raft"

describe("a cluster", function ()
  local site

  before_each(function () site = Site.new(3) end)
  after_each(function () site:close() end)

  local function await_links()
    site:wait("all links", function ()
      return site:status(1).links_up + site:status(2).links_up
        + site:status(3).links_up == 6
    end)
  end

  local function luaraft(format, ...)
    local words = {}
    for word in format:format(...):gmatch "%S+" do
      words[#words + 1] = word
    end
    local code, out, err = command_line.run(words)
    return code .. " " .. out .. err
  end

  it("changes to TLS member by member, and serves meanwhile #tsan", function ()
    local function roll(client, options)
      for id = 1, 3 do
        site:stop(id)
        assert(site:start(id, options))
        await_links()
        assert(client:propose { "add", "n", 1 })
      end
    end
    for id = 1, 3 do
      assert(site:start(id, { tls = false }))
    end
    local plain, secure = site:client(nil), site:client(site:crt "write")
    roll(plain, { tls_allow_plain = true })
    assert(plain:status(1))
    assert.is_true(site:status(1).plain_connections >= 1)
    assert.matches("with the role write", (select(2, site:ask(nil, "members"))))
    plain:close()
    site:wait("the last plain connection", function ()
      return site:status(1).plain_connections + site:status(2).plain_connections
        + site:status(3).plain_connections == 0
    end)
    roll(secure, {})
    assert.same({ true, 6 }, { secure:query { "get", "n" } })
    for _, session in ipairs { true, false } do
      local _, why, code = site:client(nil, { session = session }):propose {}
      assert.equal("denied", code)
      assert.matches("got no certificate", why)
    end
  end)

  it("that is new stores names before its last member starts", function ()
    local options = { machine = site:who(), election_timeout = "100ms" }
    assert(site:start(1, options))
    assert(site:start(2, options))
    local client = site:client(site:crt "write")
    assert.same({ true, "write" }, { client:propose {} })
    assert(site:start(3, options))
    site:wait("member 3", function ()
      return site:status(3).machine_version == 1
    end)
  end)

  it("that is new does so while it allows plain text", function ()
    for id = 1, 2 do
      assert(site:start(id, { machine = site:who(), election_timeout = "100ms",
        tls_allow_plain = true }))
    end
    assert.same({ true, "write" }, { site:client(site:crt "write"):propose {} })
  end)

  it("works with round trips of 400 ms #full", function ()
    local relay = assert(raft.core.process_start {
      "/usr/bin/python3", "spec/real/tls/distance.py", site.host, "0.4",
      log = site.dir .. "/relay.log" })
    finally(function () relay:close() end)
    for id = 1, 3 do
      assert(site:start(id, { listen = site.host .. ":720" .. id }))
    end
    await_links()
    assert(site:client(site:crt "write"):propose { "set", "x", 1 })
    for _, line in ipairs { "status", "members", "snapshot", "step-down",
      'propose ["set","x",2] --timeout 60s', "backup " .. site.dir .. "/saved" }
    do
      assert.matches("^0 ", luaraft("%s --to %s --tls %s", line,
        table.concat(site.addresses, ","), site:crt "admin"))
    end
  end)

  it("allows no plain text for a member that has TLS already", function ()
    for id = 1, 3 do
      assert(site:start(id, { tls_allow_plain = true }))
    end
    await_links()
    site:outsider { { plain = true, send = site:greeting(2) } }
    site:traced(1, "of member 2, got plain text")
  end)

  it("neither sends to nor hears a member that was revoked", function ()
    assert(site:start(1))
    assert(site:start(2, { tls = site:bundle("thief", site:crt(2)) }))
    local function await(count)
      site:wait(count .. " links each way", function ()
        local status = site:status(1)
        return status.links_up == count and status.tls_connections == count
      end)
    end
    await(1)
    assert(raft.cert.revoke { tls = site.tls, name = 2 })
    await(0)
    site:traced(1, "subject CN=2,OU=member,O=spec: expected a valid cert")
  end)

  it("is administered through any member, by the role admin only", function ()
    local limits = { segment_bytes = 65536, retained_entries = 1 }
    for id = 1, 3 do
      assert(site:start(id, { limits = limits }))
    end
    local function run(line, role)
      return site:wait(line, function () -- retry if an election interferes
        local out = luaraft("%s --to %s:7199,%s --tls %s", line, site.host,
          site.addresses[1], site:crt(role or "admin"))
        local code = out:match "%(([%w_]+)%)\n$"
        return not (code and ("busy not_leader timeout unknown"):find(code))
          and out
      end)
    end
    local client = site:client(site:crt "write")
    -- Sets a key, and waits until all members have applied the command. A
    -- member refuses a snapshot if it has applied nothing since its last one.
    local function set(key, value)
      assert(client:propose { "set", key, value })
      local index = math.max(site:status(1).commit, site:status(2).commit,
        site:status(3).commit)
      for id = 1, 3 do
        site:wait(key, function () return site:status(id).applied >= index end)
      end
    end
    for i = 1, 8 do
      set("key" .. i, ("x"):rep(50000))
    end
    for _, line in ipairs { "members", "transfer", "step-down", "snapshot",
      "upgrade raft.kv" } do
      assert.matches("^1 .*role admin.*%(denied%)", run(line, "write"))
    end
    site:wait("a transfer", function ()
      local id = site:status(1).leader == 2 and 3 or 2
      return run("transfer --member " .. id) == '0 {"leader":' .. id .. "}\n"
    end)
    assert.matches('^0 {"index":', run "snapshot --member 3")
    assert.is_true(site:status(3).snapshot_index > 0)
    assert.matches('^0 .*"number":2',
      run 'upgrade raft.kv --no-backup --limits {"sessions":99}')
    for id = 1, 3 do
      site:wait("the automatic snapshot of version 2", function ()
        local status = site:status(id)
        return status.machine_version == 2
          and status.snapshot_index >= status.machine_version_index
      end)
    end
    set("x", 1)
    assert.matches('^0 {"index":', run "snapshot")
    -- Any member may lead when member 4 joins, so all must compact their logs.
    set("x", 2)
    for id = 1, 3 do
      assert.matches('^0 {"index":', run("snapshot --member " .. id))
    end
    assert(raft.cert.member { tls = site.tls, id = 4 })
    assert.matches("^0 ", luaraft("join --id 4 --dir %s --to %s --tls %s",
      site:dir_of(4), site.addresses[1], site.tls))
    assert(site:start(4, { listen = site.host .. ":7104" }))
    assert.matches("^0 ", run("members --voters 1,2,3,4=" .. site.host
      .. ":7104"))
    site:traced(4, "from=", "raft.install") -- a snapshot, over TLS
    site:wait("member 4 to be listed as a voter", function ()
      return run "members":find "\n4 [^\n]* voter"
    end)
    assert.equal("0 true\n", run "step-down")
  end)

  it("is not recovered while a lost member may still run", function ()
    local function recover(flags)
      return luaraft("recover --dir %s --into %s --lost 2,3 --accept-loss %s",
        site:dir_of(1), site:dir_of(9), flags)
    end
    assert(site:start(2))
    assert.matches("^1 .*cannot tell which member runs.*%-%-tls", recover "")
    assert.matches("^1 .*it is not lost", recover("--tls " .. site.tls))
    site:stop(2)
    assert(site:start(2, { tls = false }))
    assert.matches("^1 .*it is not lost", recover("--tls " .. site.tls))
    site:stop(2)
    assert.matches("^0 ", recover("--tls " .. site.tls))
    assert(site:start(9))
    assert(site:client(site:crt "write"):propose { "set", "x", 1 })
  end)

  it("is named by either --dir or --to", function ()
    assert.matches("^2 .*got neither", luaraft "members")
    assert.matches("^2 .*got both", luaraft "step-down --dir d --to a:1")
    assert.matches("^2 .*%-%-tls needs", luaraft "snapshot --dir d --tls t")
    assert.matches("^1 .*no member runs",
      luaraft("transfer --dir %s --member 2", site:dir_of(1)))
  end)
end)
