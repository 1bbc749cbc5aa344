-- SPDX-License-Identifier: MIT
--
-- Mirrors of a collection at a real member with TLS, and how a program learns
-- that a mirror, a watch or a followed query has failed.

local Cluster = require "spec.real.cluster"
local workshop = require "spec.support.workshop"

local MACHINE = [[
local S = require("raft.service").new()
require("raft.records").define(S, "open", { mirror = true })
require("raft.records").define(S, "closed", { mirror = true })
function S.command:put(n) self.open:put { n = n } end
require("raft.callers").allow(S, { put = true, ["open.mirror"] = true })
return S]]

describe("a real client", function()
  local cluster, client, file

  setup(function()
    cluster = Cluster.new { count = 1, tls = true }
    file = workshop.write(MACHINE)
    cluster:start(1, nil, { machine = file })
    cluster:ready()
    client = cluster:client { timeout = "60s" }
  end)

  teardown(function()
    client:close()
    cluster:close()
    os.remove(file)
  end)

  for _, module in ipairs { "raft.client", "raft.plain" } do
    it("mirrors a collection with " .. module, function()
      local reader = cluster:client({ timeout = "60s" }, module)
      finally(function() reader:close() end)
      local seen, call = {}, nil
      call = reader:mirror({ collection = "open" }, { read = "stale" },
        function(all, changes)
          seen[#seen + 1] = changes
          if #seen == 1 then
            assert(client:propose { "put", module })
          else
            assert.same({ { new = { id = #all, n = module } } }, changes)
            call:cancel()
          end
        end)
      assert.equal("cancelled", (select(3, call:wait())))
    end)

    it("reads its own writes after mirror:sync with " .. module, function()
      local copy
      local function poll()
        require("raft.core").poll({}, {}, 1000)
        coroutine.yield()
      end
      local reader = cluster:client({ timeout = "60s", poll = poll }, module)
      finally(function() reader:close() end)
      local call = reader:mirror({ collection = "open" },
        function(all) copy = all end)
      assert.equal(math.huge, call:age())
      assert.error_matches(function() call.age() end, "a colon")
      assert.error_matches(function() call:sync { timeuot = "1s" } end,
        "timeuot")
      local follower = coroutine.create(function() call:wait() end)
      local thread = coroutine.create(function()
        for n = 1, 3 do
          assert(reader:propose { "put", n })
          assert(call:sync())
          assert.equal(n, copy[#copy].n)
        end
        call:cancel()
      end)
      while coroutine.status(thread) ~= "dead" do
        assert(coroutine.resume(follower))
        assert(coroutine.resume(thread))
      end
      assert.is_true(call:age() < math.huge)
    end)
  end

  for _, case in ipairs { { "mirror", { collection = "closed" } },
                          { "watch", "topic" }, { "follow", { "get" } } } do
    it("reports a failed " .. case[1] .. " unless somebody waits", function()
      local told, stderr = {}, io.stderr
      local given = { on_contact = function(has_contact, _, code)
        told[#told + 1] = { has_contact, code }
      end }
      finally(function() rawset(io, "stderr", stderr) end)
      rawset(io, "stderr",
        { write = function(_, text) told[#told + 1] = text end })
      local function start(options)
        return client[case[1]](client, case[2], options, error)
      end
      start(given):cancel()
      assert.equal("denied", (select(3, start(given):wait())))
      for _, options in ipairs { given, {} } do
        local call = start(options)
        cluster:wait("its end", function() return call:is_done() end, client)
      end
      assert.same({ 2, { false, "denied" } }, { #told, told[1] })
      assert.matches(case[1] .. " has ended: .*%(denied%)\n", told[2])
      require("raft.internal.client.common.steps").new_report("it", {})(nil,
        "a\n\27", "full")
      assert.equal("luaraft: it has ended: a \\x1B (full)\n", told[3])
    end)
  end
end)

describe("a member without a majority #long #all", function()
  it("gives a mirror a stale copy, which later catches up", function()
    local cluster, file = Cluster.new { count = 2 }, workshop.write(MACHINE)
    cluster:start(1, nil, { machine = file })
    cluster:start(2, nil, { machine = file })
    cluster:ready()
    local client, copy = cluster:client { timeout = "60s" }, nil
    finally(function()
      client:close()
      cluster:close()
      os.remove(file)
    end)
    assert(client:propose { "put", 1 })
    assert(client:propose { "put", 2 }) -- so both know of the first commit
    cluster:kill(2)
    cluster:wait_end(2)
    client:mirror({ collection = "open" }, { read = "stale" },
      function(all) copy = all end)
    cluster:wait("a copy", function() return copy end, client)
    cluster:start(2, nil, { machine = file })
    assert(client:propose { "put", 3 })
    cluster:wait("all records", function() return #copy == 3 end, client)
  end)
end)
