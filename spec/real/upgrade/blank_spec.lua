-- SPDX-License-Identifier: MIT
--
-- A blank snapshot is one from before version 1 and the first command.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local SHOP = [[
  local M = {}
  M.__index = M
  function M.new(options) return setmetatable({ stock = options.stock }, M) end
  function M:apply() self.stock = self.stock - 1 return self.stock end
  function M:snapshot() return { stock = self.stock } end
  function M:restore(image) self.stock = assert(image.stock) end
  return M]]

describe("a blank snapshot #once", function ()
  local cluster, shop, dir

  before_each(function ()
    cluster = Cluster.new { count = 1 }
    shop = workshop.write(SHOP, cluster.dir .. "/shop.lua")
    dir = cluster:dir_of(1)
  end)

  after_each(function ()
    cluster:close()
  end)

  local function take_blank(machine)
    cluster:start(1, nil, { machine = machine, format = 1,
      machine_options = { stock = 1000 } })
    cluster:wait("an applied entry", function ()
      return select(2, cluster:leader()).applied > 1
    end)
    assert(raft.admin(dir):snapshot())
  end

  local function restart()
    cluster:kill(1)
    cluster:start(1, nil, { machine = shop, machine_options = { stock = 10 } })
  end

  local function sell()
    local client = cluster:client()
    local _, left = assert(client:propose "sell")
    client:close()
    return left
  end

  for _, writer in ipairs { "other options", "another machine" } do
    it("is ignored by version 1 if it was taken with " .. writer, function ()
      take_blank(writer == "other options" and shop or "raft.kv")
      local saved = cluster.dir .. "/saved"
      assert.equal(0, (Cluster.sh(("mkdir %s; cp %s/*snap* %s")
        :format(saved, dir, saved))))
      restart()
      assert.equal(9, sell())
      -- Version 1.0.0 did not always replace the blank snapshot.
      cluster:kill(1)
      cluster:wait_end(1)
      assert.equal(0, (Cluster.sh(("rm %s/*snap*; cp %s/* %s")
        :format(dir, saved, dir))))
      local _, out, err = cluster:luaraft("state --dir %s", dir)
      assert.matches("stock%D+9%D", out .. err)
      cluster:start(1, nil, { machine = shop })
      assert.equal(8, sell())
    end)
  end

  it("is restored if commands follow it before version 1", function ()
    take_blank(shop)
    assert.equal(999, sell())
    restart()
    cluster:ready()
    assert.equal(998, sell())
  end)
end)
