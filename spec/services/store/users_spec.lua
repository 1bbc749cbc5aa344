-- SPDX-License-Identifier: MIT
--
-- The store beside a user's handlers, which may be older than its leases.

local Rig = require "spec.services.rig"

local STORE = 'S = require "raft.services.store"\n'

-- Returns the source that replaces a handler by one that calls it.
local function wrap(path)
  local handler = ("S.%s[%q]"):format(path:match "^(%a+)%.(.*)$")
  return ("do local old = %s %s = function(...) return old(...) end end\n")
    :format(handler, handler)
end

local UNSUPPORTED = { nil, "unsupported" }

describe("a user's store", function()
  it("keeps its own handlers with the names of the store's", function()
    local rig = assert(Rig.new [[
      S = service.new((require "raft.services.store"))
      function S.command.delete_prefix() return "own" end
      function S.query.mirror() return "own" end]])
    assert.same({ "own", "own" }, { rig:run "delete_prefix", rig:ask "mirror" })
  end)

  for _, handler in ipairs { "command.set", "command.transact",
    "command.delete", "timer.expire" } do
    it("loses no keys behind the back of its " .. handler, function()
      local rig = assert(Rig.new(STORE .. wrap(handler)))
      assert.same(UNSUPPORTED, { rig:run("delete_prefix", "a") })
      assert.same(UNSUPPORTED, { rig:run("lease.grant", "1h") })
      assert.same(UNSUPPORTED, { rig:run("lease.revoke", "1@1") })
      assert(rig:run("set", "k", 1) and rig:run("delete", "k"))
    end)
  end

  for _, handler in ipairs { "query.get", "query.list" } do
    it("shows no keys behind the back of its " .. handler, function()
      local rig = assert(Rig.new(STORE .. wrap(handler)))
      assert.same(UNSUPPORTED, { rig:ask("mirror", "") })
      assert.same(UNSUPPORTED, { rig:ask("lease.get", "1@1") })
    end)
  end

  it("may have items with a field 'lease' of its own", function()
    local rig = assert(Rig.new(STORE .. [[function S.command:lend(key, lease)
      self.items[key] = { value = 1, revision = 1, lease = lease }
    end]]))
    for _, lease in ipairs { true, 7, "ann", { owner = "ann" } } do
      rig:run("lend", "k", lease)
      assert.same(lease, assert(rig:ask("get", "k")).lease)
      assert.is_true(assert(rig:run("delete", "k")))
    end
  end)

  it("takes a key from its lease by writing the item directly", function()
    local rig = assert(Rig.new(STORE .. [[function S.command:pin(key)
      self.items[key] = { value = 2, revision = self:token "revisions" }
    end
    function S.query:attached()
      return (next(service.map(self, "store.attached")))
    end]]))
    local id = rig:run("lease.grant", "1h")
    rig:run("set", "k", 1, { lease = id })
    rig:run("pin", "k")
    assert.same({}, rig:ask("lease.get", id).keys)
    assert.is_true(rig:run("lease.revoke", id))
    assert.equal(2, rig:ask("get", "k").value)
    assert.same({}, { rig:ask "attached" })
  end)

  for _, fate in ipairs { "kept", "dropped" } do
    it("finishes a removal whose failed timer is " .. fate, function()
      local rig = assert(Rig.new(STORE .. [[
        function S.command:write(key, item) self.items[key] = item end
        function S.query:stored() return (next(self.items)) end]]))
      local id = rig:run("lease.grant", "1s")
      rig:run("transact", { set = { a = 1, b = 2, c = 3 }, lease = id })
      local item = rig:ask("get", "b")
      rig:pass(1e6)
      rig:run("write", "b", 7) -- which is no item
      rig:pass(0)
      assert.equal(1, #rig:ask("timers.failed").timers)
      if fate == "dropped" then
        assert.equal(1, rig:run("timers.drop", { kind = "store.remove" }).count)
      end
      rig:pass(60e6)
      rig:run("write", "b", item)
      rig:pass(60e6)
      assert.same({}, { rig:ask "stored", rig.next_tick })
      assert.same({}, rig:ask("timers.failed").timers)
    end)
  end

  it("gets leases once it defines their commands too", function()
    local rig = assert(Rig.new(STORE .. wrap "command.transact"
      .. wrap "timer.expire" .. wrap "command.lease.grant"
      .. wrap "command.lease.revoke"))
    local id = assert(rig:run("lease.grant", "1h"))
    assert(rig:run("set", "k", 1, { lease = id }))
    assert.is_true(rig:run("lease.revoke", id))
    assert.same({ revision = 0 }, rig:ask("get", "k"))
  end)
end)
