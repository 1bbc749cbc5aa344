-- SPDX-License-Identifier: MIT
--
-- Tests luaraft state --changes on maps and collections that are too large to
-- be copied after each entry.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local json = require "raft.internal.support.json"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local SERVICE = workshop.NO_ROLLBACK .. [[
local records = require "raft.records"
local service = require "raft.service"
local S = service.new()
records.define(S, "orders")
records.define(S, "loans", { key = { "user", "book" } })
function S:init() self.stats = { days = service.compact(), total = 0 } end
function S.command:fill(name, first, last)
  for i = first, last do
    if name == "orders" then
      self.orders:put { text = ("x"):rep(100) }
    elseif name == "loans" then
      self.loans:put { user = "u" .. i % 10, book = i }
    else
      self.stats.days[i % 2 == 0 and i or "k" .. i] = i
    end
  end
end
function S.command:set(key, value) self.stats.days[key] = value end
function S.command:sell(id) self.orders:update(id, { text = "sold" }) end
function S.command:give_back(user, book) self.loans:delete(user, book) end
function S:migrate(image)
  self:restore(image)
  self.stats.days[2] = 0
end
return S
]]

describe("luaraft state --changes on a large value", function ()
  local folder, dir, node, client

  local function propose(...)
    assert(client:propose { ... })
  end

  -- Returns { before, after } of each change.
  local function changes(...)
    local code, out, err = command_line.run({ "state", "--dir", dir,
      "--changes", ... }, raft)
    assert.equal(0, code, err)
    local list = {}
    for line in out:gmatch "[^\n]+" do
      local change = select(2, assert(json.decode(line)))
      list[#list + 1] = { change.before, change.after }
    end
    return list
  end

  before_each(function ()
    folder = Cluster.folder()
    dir = folder .. "/data"
    local address = Cluster.host() .. ":7101"
    assert(raft.init { id = 1, dir = dir, members = { address } })
    node = assert(raft.node { dir = dir,
      machine = workshop.write(SERVICE, folder .. "/m.lua") })
    client = assert(raft.client { address, timeout = "60s" })
  end)

  after_each(function ()
    client:close()
    node:close()
    Cluster.sh("rm -r " .. folder)
  end)

  it("needs no memory for a copy of a collection", function ()
    propose("fill", "orders", 1, 10000)
    propose("sell", 7000)
    local old = { id = 7000, text = ("x"):rep(100) }
    local new = { id = 7000, text = "sold" }
    local function page(record)
      return { ["[7000]"] = record, ["$more"] = 9999 }
    end
    assert.same({ page(old), page(new) },
      changes("orders", "--memory", "3MiB")[2])
    assert.same(page(new), changes("--memory", "3MiB")[2][2].orders)
  end)

  it("shows a record under each field of its key", function ()
    propose("fill", "loans", 1, 10001)
    propose("give_back", "u7", 17)
    assert.same({
      { u7 = { ["[17]"] = { user = "u7", book = 17 } }, ["$more"] = 10000 },
      { ["$more"] = 10000 } }, changes("loans")[2])
  end)

  it("finds each differing key of a compact map", function ()
    local count, expected = 10000, {}
    propose("fill", "days", 1, count - 1)
    propose("fill", "days", count, count)
    expected[2] = { { ["$more"] = count - 1 }, { ["$more"] = count } }
    local function set(key, old, new)
      propose("set", key, new)
      local name = type(key) == "number" and "[" .. key .. "]" or key
      local before = { [name] = old, ["$more"] = count - (old and 1 or 0) }
      count = count + (new and 1 or 0) - (old and 1 or 0)
      expected[#expected + 1] = { before,
        { [name] = new, ["$more"] = count - (new and 1 or 0) } }
    end
    expected[1] = changes("stats.days")[1]
    for i = 1, 40 do -- enough to split and merge nodes
      set("k5001+" .. i, nil, i)
    end
    for i = 1, 39 do
      set(3000 + 2 * i, 3000 + 2 * i, nil)
    end
    set(-1, nil, 1)
    set("z", nil, 1)
    set("k1", 1, 2)
    propose("set", "k1", 2)
    assert(raft.admin(dir):upgrade { backup = false,
      machine = workshop.write(SERVICE .. "--", folder .. "/m.lua") })
    expected[#expected + 1] = { { ["$more"] = count }, { ["$more"] = count } }
    set(2, 0, 5)
    assert.same(expected, changes "stats.days")
    local nested = changes "stats"
    assert.same({ days = expected[#expected][2], total = 0 },
      nested[#expected][2])
  end)
end)
