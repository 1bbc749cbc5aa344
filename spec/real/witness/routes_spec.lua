-- SPDX-License-Identifier: MIT
--
-- A witness shows what it is, and answers nothing from its empty state.

local Trio = require "spec.real.witness.trio"
local raft = require "raft"

local GET = { "get", "x" }

describe("real: a witness", function ()
  local trio, at

  local function curl(path, flags)
    return (select(2, Trio.sh(("curl -si --noproxy '*' -m 60 %s '%s%s'")
      :format(flags or "", at, path))))
  end

  lazy_setup(function ()
    trio = Trio.new()
    at = trio.addresses[3]
    trio:begin()
    trio:call("propose", { "set", "x", 7 })
    trio:ready()
  end)

  lazy_teardown(function ()
    trio:close()
  end)

  it("refuses each request that needs a state", function ()
    for _, row in ipairs { { "query", { GET } }, { "query", { GET, "stale" } },
      { "query", { GET, "follower" } }, { "query", { GET, "lease" } },
      { "check_read", { GET, "stale" } }, { "propose", { GET, { key = "k" } } },
      { "open_session", {} }, { "forget", { "k" } }, { "backup", {} } } do
      local _, params = assert(raft.core.encode(row[2]))
      assert.equal("not_leader",
        (select(3, raft.core.ask(at, row[1], params, 60e6))), row[1])
    end
    local status = trio:status(3, { state_hash = true })
    assert.is_nil(status.state_hash or status.result_hash)
  end)

  for _, module in ipairs(Trio.CLIENTS) do
    it("sends " .. module .. " on", function ()
      local client = assert(require(module) { at, trio.addresses[1],
        timeout = "60s" })
      finally(function () client:close() end)
      assert.equal(7, (select(2, client:query(GET, { read = "stale" }))))
    end)
  end

  it("sends HTTP clients on", function ()
    local get = [['["get","x"]']]
    for path, flags in pairs { ["/query?read=stale"] = "--json " .. get,
      ["/propose"] = "--json " .. get, ["/events?topic=a"] = "",
      ["/follow"] = "-G --data-urlencode query=" .. get } do
      assert.matches('"error":"not_leader".*is a witness', curl(path, flags))
    end
    assert.matches("^HTTP/1.1 503", curl "/health?linear")
    assert.matches("^HTTP/1.1 200", curl "/health")
  end)

  it("is shown as one", function ()
    assert.matches("\nraft_witness%b{} 1\n", curl "/metrics")
    assert.matches(" witness ", trio:must("status --long --to %s", at))
    assert.matches("witness", trio:must("members --dir %s", trio:dir_of(3)))
  end)

  it("gets neither the leadership nor the only vote", function ()
    for _, words in ipairs { "transfer --member 3",
                             "members --voters 3 --learners 1,2" } do
      local code, _, err = trio:luaraft("%s --dir %s", words, trio:dir_of(1))
      assert.not_equal(0, code)
      assert.matches("witness", err)
    end
  end)

  it("takes no machine, and founds no cluster", function ()
    assert.error_matches(function ()
      raft.node { dir = trio.dir, witness = true, machine = "raft.kv" }
    end, "witness runs no machine")
    assert.error_matches(function ()
      raft.node { dir = trio.dir, witness = true, create = true }
    end, "cannot serve alone")
  end)
end)
