-- SPDX-License-Identifier: MIT
--
-- Tests a node in an application's event loop. The descriptor node:fd() must be
-- readable exactly while node:step() has work. These specs also run under
-- ThreadSanitizer.

local host_of = require("spec.real.cluster").host
local probe = require "raft.probe"
local raft = require "raft"

describe("node:fd", function ()
  local name, dir, node, told, last_kind

  before_each(function ()
    name, told = os.tmpname(), 0
    dir = name .. "-1"
    assert(raft.init { id = 1, dir = dir,
      members = { host_of() .. ":7101" } })
    node = assert(raft.node { dir = dir, machine = "raft.kv",
      on_log = function (record)
        told, last_kind = told + 1, record.kind
      end })
  end)

  after_each(function ()
    node:close()
    for segment = 1, 3 do
      os.remove(("%s/log-%010d"):format(dir, segment))
    end
    os.remove(dir .. "/log-new")
    os.remove(dir)
    os.remove(name)
  end)

  it("#tsan is readable exactly while events are pending",
    function ()
      repeat
        assert.is_true(probe.is_readable(node:fd(), 60000))
        local before = told
        assert(node:step())
        assert.is_true(told > before)
      until last_kind == "replica.version" -- the last event of a first start
      assert(node:step())
      assert.is_false(probe.is_readable(node:fd(), 50))
      local before = told
      assert(node:step())
      assert.equal(before, told)
    end)

  it("is not closed by node:stop before the member has drained", function ()
    local methods, orders = getmetatable(node.handle).__index, {}
    local order = methods.order
    finally(function () methods.order = order end)
    function methods.order(handle, method, ...)
      orders[method] = order(handle, method, ...) ~= nil
    end
    assert(node:stop())
    assert.is_true(orders.drain)
  end)

  it("#tsan is readable for ever when the member has ended", function ()
    node.handle:stop()
    repeat
      assert.is_true(probe.is_readable(node:fd(), 60000))
    until not node:step()
    assert.is_true(probe.is_readable(node:fd(), 0))
  end)
end)

describe("client:fd", function ()
  it("#tsan is readable when the first call has work, before any step",
  function ()
    local client = assert(raft.client { host_of() .. ":7101",
      session = false, timeout = "10s" })
    client:send_query { "get", "x" }
    assert.is_true(probe.is_readable(client:fd(), 60000))
    client:close()
  end)
end)
