-- SPDX-License-Identifier: MIT
--
-- Tests how commands name their cluster: --dir, --to and the variables. The
-- members run in this process, with TLS; member 1 leads at first.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.tls.site"
local command_line = require "spec.support.command_line"
local json = require "raft.internal.support.json"
local raft = require "raft"

describe("the target of a command", function ()
  local site

  local function luaraft(...)
    return command_line.run({ ... }, raft)
  end

  local function printed(...)
    local code, out, err = luaraft(...)
    assert(code == 0, err)
    return (select(2, assert(json.decode(out))))
  end

  local function await_leader(id)
    site:wait("leader " .. id, function ()
      for other in pairs(site.nodes) do
        local status = site:status(other)
        if status.leader ~= id or status.machine_version < 1 then
          return false
        end
      end
      return true
    end)
  end

  local function transfer(heir, words)
    site:transfer(heir, function ()
      local code, out = command_line.run(words, raft)
      if code == 0 then
        assert.equal(('{"leader":%d}\n'):format(heir), out)
      end
    end)
  end

  before_each(function ()
    site = Site.new(3)
    for id = 1, 3 do
      assert(site:start(id, Cluster.make_steady(
        { limits = { segment_bytes = 65536 } }, id == 1)))
    end
    await_leader(1)
  end)

  after_each(function () site:close() end)

  it("is a follower's directory for clients, status and backup", function ()
    local dir, tls = site:dir_of(2), site:crt "write"
    printed("propose", "--dir", dir, "--tls", tls, '["set","a",1]')
    assert.equal(1, printed("query", "--dir", dir, "--tls", site:crt(2),
      '["get","a"]'))
    local code, _, err = luaraft("query", "--dir", dir, '["get","a"]')
    assert.equal(1, code)
    assert.matches("uses TLS: expected %-%-tls", err)
    local status = printed("status", "--dir", dir, "--json")
    assert.same({ 2, site.addresses[2] }, { status.id, status.address })
    assert.matches('member="2"', (select(2, luaraft("metrics", "--dir", dir))))
    assert.equal(2, printed("backup", site.dir .. "/b", "--dir", dir).member)
    assert.matches("status: .*none",
      (select(3, luaraft("status", "--dir", site.dir .. "/none"))))
  end)

  it("passes changes of members and leader on to the leader", function ()
    local dir = site:dir_of(3)
    transfer(2, { "transfer", "--dir", dir, "--member", "2" })
    await_leader(2)
    local code, _, err = luaraft("transfer", "--dir", dir, "--member", "9")
    assert.equal(1, code)
    assert.matches("got 9, which is no member", err)
    printed("members", "--dir", dir, "--voters", "1,2", "--learners", "3")
    transfer(1, { "transfer", "--dir", dir }) -- from a learner
    await_leader(1)
    printed("members", "--dir", dir, "--add", "3")
    site:stop(2) -- without the steady timings, so that it can be elected
    assert(site:start(2))
    printed("members", "--dir", dir, "--remove", "1") -- the leader itself
    assert.equal(2, #printed("members", "--dir", dir, "--json").members)
  end)

  it("is not a follower that would miss the answer, being removed", function ()
    assert.matches("own removal", (select(3,
      luaraft("members", "--dir", site:dir_of(3), "--remove", "3"))))
    assert.equal(3, #site:status(1).members)
  end)

  it("says unknown if the leader ends, or another operator takes over",
    function ()
      local function add(id) -- the new member never answers
        return assert(io.popen(("%s members --dir %s --add 4=%s:7104 2>&1")
          :format(Cluster.COMMAND, site:dir_of(id), site.host)))
      end
      local first = add(2)
      site:wait("the change", function ()
        return select(2, raft.admin(site:dir_of(1)):members()).changing
      end)
      assert.matches("another request is in progress %(busy%)",
        (select(3, luaraft("transfer", "--dir", site:dir_of(2)))))
      local second = add(3)
      assert.matches("has taken over this change %(unknown%)", first:read "*a")
      site:stop(1)
      assert.matches("%(unknown%)", second:read "*a")
      first:close()
      second:close()
    end)

  it("stays the follower for other requests, and in Lua", function ()
    local dir = site:dir_of(2)
    assert.equal(2, printed("members", "--dir", dir, "--json").id)
    assert.matches("not_leader",
      (select(3, luaraft("step-down", "--dir", dir))))
    assert.equal("not_leader", (select(3, raft.admin(dir):transfer())))
    assert.equal(1, site:status(1).leader)
  end)

  it("gets no forwarded request from a client, or for other methods",
    function ()
      assert.equal("denied", select(3, site:ask(site:crt "write", "forward",
        { "transfer", {} })))
      assert.equal("malformed", select(3, site:ask(site:crt "admin", "forward",
        { "step_down", {} })))
    end)

  it("comes from LUARAFT_TO and LUARAFT_TLS if no flag names one", function ()
    local function with(to, words)
      return Cluster.sh(("LUARAFT_TO='%s' LUARAFT_TLS=%s %s %s 2>&1"):format(
        to, site:crt "admin", Cluster.COMMAND, words))
    end
    local all = table.concat(site.addresses, ", ")
    assert.equal(0, (with(all, [[propose '["set","a",1]']])))
    assert.matches("leader", (select(2, with(all, "members"))))
    assert.matches('"id":3', (select(2, with("nonsense",
      "status --json --dir " .. site:dir_of(3)))))
    local code, out = with("nonsense", "status")
    assert.equal(2, code)
    assert.matches("LUARAFT_TO: expected an address", out)
    assert.equal(2, (with("", "status")))
  end)

  it("takes LUARAFT_TLS with --to too, so nothing is sent in plain text",
    function ()
      for _, words in ipairs { "propose set a 1", "members" } do
        local code, out = Cluster.sh(("LUARAFT_TLS=%s %s %s --to %s 2>&1")
          :format(site:crt "admin", Cluster.COMMAND, words,
            table.concat(site.addresses, ",")))
        assert.equal(0, code, out)
      end
    end)

  it("is the text of --to for raft.client", function ()
    local text = table.concat(site.addresses, ",")
    local client = assert(raft.client { text, tls = site:crt "read" })
    assert.same(site.addresses, client.addresses)
    assert.is_true((client:query({ "get", "a" }, { timeout = "60s" })))
    client:close()
    client = assert(raft.client(text))
    assert.same(site.addresses, client.addresses)
    client:close()
  end)
end)
