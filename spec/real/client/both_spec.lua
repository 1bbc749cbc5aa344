-- SPDX-License-Identifier: MIT
--
-- Gives raft.client and raft.plain the same calls, and expects equal results.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local function code_of(_, _, code)
  return code
end

describe("a client of a service, with TLS", function()
  local cluster

  lazy_setup(function()
    cluster = Cluster.new { count = 1, tls = true,
      member = { machine = "raft.services" } }
    cluster:start_all()
    cluster:ready()
  end)

  lazy_teardown(function() cluster:close() end)

  for _, module in ipairs(Cluster.CLIENTS) do
    describe(module, function()
      local client

      before_each(function() client = cluster:client(nil, module) end)
      after_each(function() client:close() end)

      it("gets back its values", function()
        local value = { raft.null, raft.map {}, {}, 2 ^ 53 - 1, -0.1, "\255",
          { [7] = false, x = ("é"):rep(100000) } }
        local _, revision = assert(client:propose { "set", module, value })
        for _, read in ipairs { "linear", "lease", "follower", "stale" } do
          local _, got = assert(client:query({ "get", module },
            { read = read }))
          assert.equal(revision, got.revision)
          assert.same({ raft.core.encode(value) },
            { raft.core.encode(got.value) })
        end
        local _, _, more = client:propose({ "delete", module },
          { index = true })
        assert(client:query({ "get", module },
          { read = "stale", index = more.index, max_age = "1min" }))
      end)

      it("shares idempotency keys with other clients", function()
        local command = { "put", "q", { b = 1, a = 2.0, [3] = 1, ab = "\200" } }
        local first = { cluster.watcher:propose(command,
          { key = module, timeout = "60s" }) }
        assert.is_true(first[1])
        assert.same(first, { client:propose(command, { key = module }) })
        assert.equal("conflict",
          code_of(client:propose({ "put", "q", 1 }, { key = module })))
      end)

      it("waits", function()
        local acquire = { "acquire", module, "", "1h" }
        local _, token = assert(client:propose(acquire))
        local _, _, code, detail = client:propose(acquire)
        assert.same({ "not_ready", { refused = true } }, { code, detail })
        assert.equal("not_ready",
          code_of(client:propose(acquire, { wait = "20ms" })))
        assert(client:propose { "renew", module, token, "50ms" })
        local _, later, more = assert(client:propose(acquire, { wait = "60s" }))
        assert.is_true(later > token and more.age_us >= 0)
      end)

      it("watches", function()
        local _, list = assert(client:query { "list", "w/" })
        assert(client:propose { "set", "w/" .. module, 1 })
        local seen, watch = {}, nil
        watch = client:watch("changes",
          { after = list.position, prefix = "w/" }, function(event)
            seen[#seen + 1] = event.value.value
            assert(client:propose { "set", "other", 0 })
            assert(client:propose { "set", "w/" .. module, #seen + 1 })
            return #seen == 3 and watch:cancel()
          end)
        assert.equal("cancelled", code_of(watch:wait()))
        assert.same({ 1, 2, 3 }, seen)
        assert.equal("position_lost", code_of(client:watch("changes",
          { after = "999999-999999" }, error):wait()))
      end)

      -- Returns the message of a denied command.
      local function denied(tls)
        local other = cluster:client({ tls = tls }, module)
        local _, message, code = other:propose { "set", "denied", 1 }
        other:close()
        assert.equal("denied", code, message)
        return message
      end

      it("is denied with a role that is too low, or once revoked", function()
        local tls, name = cluster.member.tls, module:sub(6)
        local own = ("%s/client-%s.crt"):format(tls, name)
        assert(raft.cert.client { tls = tls, name = name, role = "read" })
        finally(function() os.remove(own) end)
        assert.matches("role", denied(own))
        assert.matches("give the path of one",
          select(2, require(module) { "a:1", tls = tls }))
        assert(raft.cert.revoke { tls = tls, name = name })
        -- The copy has no list, so only the member knows of the revocation.
        local copy = cluster.dir .. "/" .. name
        Cluster.sh(("mkdir %s && cp %s/ca.crt %s/client-%s.* %s"):format(copy,
          tls, tls, name, copy))
        cluster:wait("the member to read the list", function()
          return denied(copy):find "revoked"
        end)
      end)
    end)
  end

  it("raft.plain leaves no session open if it has no pid", function()
    local client = cluster:client({ pid = function() end }, "raft.plain")
    finally(function() client:close() end)
    local before = select(2, assert(client:status(1))).sessions
    for i = 1, 5 do
      assert(client:propose { "set", "apart", i })
    end
    assert.equal(5, select(2, client:query { "get", "apart" }).value)
    assert.is_nil(next(client.sockets.idle))
    cluster:wait("the sessions to close", function()
      return select(2, assert(client:status(1))).sessions <= before
    end)
  end)

  it("raft.plain needs no C module of luaraft #once #all", function()
    local file = workshop.write(([[
      local plain = require "raft.plain"
      local client = assert(plain { "%s", tls = "%s", timeout = "60s" })
      assert(client:propose { "set", "n", { plain.null, plain.map {} } })
      local _, got = assert(client:query { "get", "n" })
      print(got.value[1] == plain.null, getmetatable(got.value[2]),
        package.loaded["raft.core"])]]):format(cluster.addresses[1],
      cluster.member.tls), cluster.dir .. "/alone.lua")
    for _, lua in ipairs { "lua5.1", "lua5.3", "lua5.4", "luajit -joff" } do
      assert.same({ 0, "true\traft.map\tnil\n" },
        { Cluster.sh(("env -u LUA_CPATH %s %s"):format(lua, file)) })
    end
  end)
end)
