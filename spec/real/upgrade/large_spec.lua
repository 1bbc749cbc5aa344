-- SPDX-License-Identifier: MIT
--
-- What a dry run and an upgrade say about a service with much data.

local Cluster = require "spec.real.cluster"
local Rig = require "spec.services.rig"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local COUNT = 3000

local SHOP = [[
local args = require "raft.arguments"
require("raft.records").define(S, "orders", { key = { "%s" }, indexes = { %s },
  schema = { number = args.integer(), mail = args.string { max = %d }, %s } })
function S.command:fill(first, last)
  for id = first, last do
    self.orders:put { number = id, mail = "person" .. id .. "@example.org" }
  end
end
]]
local OLD_INDEX = 'old = { "number" }'
local NEW_INDEX = OLD_INDEX .. ', mail = { "mail" }'

local function shop(given)
  return SHOP:format(given.key or "number", given.indexes or OLD_INDEX,
    given.max or 40, given.field or "")
end

local function migrate(body)
  return "function S:migrate(image) self:restore(image) " .. body .. " end\n"
end

local function items(made)
  return "function S:init() self.items = " .. made .. [[ end
    function S.command:fill(first, last)
      for id = first, last do self.items[id] = { id, 2, 3, 4, 5, 6, "7th" } end
    end
  ]]
end

describe("an upgrade of much data #once", function()
  local cluster, client

  local function file(name, source)
    return workshop.write(Rig.file_of(source), cluster.dir .. "/" .. name)
  end

  local function start(source, members, options)
    cluster = Cluster.new { count = members or 1, steady = true }
    for id = 1, members or 1 do
      cluster:start(id, nil, { machine = file("old.lua", source),
        machine_options = options })
    end
    cluster:ready()
    client = cluster:client { timeout = "60s" }
    assert(client:propose { "fill", 1, COUNT })
  end

  local function upgrade(source, words, id)
    return cluster:luaraft("upgrade %s --dir %s %s", file("new.lua", source),
      cluster:dir_of(id or 1), words)
  end

  local function dry_run(source, given)
    given = given or {}
    given.machine, given.dry_run = file("new.lua", source), true
    return select(2, assert(raft.admin(cluster:dir_of(1)):upgrade(given)))
  end

  local function causes(source, given)
    local texts = {}
    for i, cause in ipairs(dry_run(source, given).causes) do
      texts[i] = table.concat({ cause.kind, cause.field, cause.index }, " ", 1,
        cause.index and 3 or cause.field and 2 or 1)
    end
    return table.concat(texts, ", ")
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("names what records make it wait for #full", function()
    start(shop {})
    assert.equal("", causes(shop {} .. "-- a comment"))
    assert.equal("", causes(shop {} .. migrate ""))
    assert.equal("index orders mail", causes(shop { indexes = NEW_INDEX }
      .. migrate ""))
    assert.equal("dropped_index orders old", causes(shop { indexes = "" }))
    assert.equal("key orders", causes(shop { key = "mail" }))
    assert.equal("schema orders", causes(shop { max = 39 }))
    assert.equal("default orders", causes(migrate ""
      .. shop { field = "fee = args.optional(args.integer(), 25)" }))
    assert.equal("migrate orders",
      causes(shop {} .. migrate "self.orders:delete(1)"))
    assert.equal("migrate orders", causes(shop {}
      .. migrate "self.orders:put(self.orders:get(1))"))
    assert.equal("close_first", causes(shop {}, { close_first = true }))
    assert.matches("pauses writes for [^\n]*\n  cause of the pause: the index"
      .. " mail is built for the 3000 records of orders\n",
      (select(2, upgrade(shop { indexes = NEW_INDEX }, "--dry-run"))))
  end)

  it("does not blame a computed index, which a task builds #full", function()
    local function source(indexes)
      return 'local records = require "raft.records"\n' .. shop {
        indexes = indexes } .. [[function S.query:find(text)
          return self.orders:by("words", records.words(text)):first().number
        end ]]
    end
    local words = ', words = { records.from("mail", records.words) }'
    start(source(OLD_INDEX), 3)
    assert.equal("", causes(source(OLD_INDEX .. words) .. migrate ""))
    assert.equal("dropped_index orders old",
      causes(source 'old = { records.from "number" }'))
    assert.equal(0, (upgrade(source(OLD_INDEX .. words), "")))
    local leader = cluster:leader()
    cluster:kill(leader)
    cluster:start(leader)
    cluster:wait("the index", function()
      return select(2, client:query { "find", "ORG person2999" }) == 2999
    end)
    cluster:ready()
    assert.equal("", causes(source(OLD_INDEX .. words) .. migrate ""))
    assert.equal("", causes(source(OLD_INDEX)))
    assert.equal("index orders words",
      causes(source(OLD_INDEX .. ', words = { "mail" }')))
    assert.matches('"person7@example.org"', (select(2,
      cluster:luaraft("state --dir %s orders.7", cluster:dir_of(1)))), 1, true)
  end)

  it("names plain tables", function()
    start(items "{}")
    assert.same({ { kind = "plain", field = "items", count = 9 * COUNT + 1 } },
      dry_run(items "{}").causes)
  end)

  it("names the line that keeps maps compact in migrate", function()
    local source, line = items "service.compact()", "raft.compact_migrate"
    start(source)
    assert.equal("", causes(source))
    assert.matches('Add require "' .. line,
      (select(2, upgrade(source .. migrate "", "--dry-run"))), 1, true)
    assert.equal("", causes(('require "%s" '):format(line) .. source
      .. migrate ""))
  end)

  it("says that a new index fills the service #full", function()
    start(shop {}, 3, { bytes = 500000 })
    local source = shop { indexes = NEW_INDEX }
    local text = "warning: the service is full after the upgrade"
    assert.is_nil(dry_run(shop {}).full)
    assert.is_nil(dry_run(source, { set_options = { bytes = "1MiB" } }).full)
    local full = dry_run(source).full
    assert.is_true(full.before < full.limit and full.limit < full.after)
    local code, out = upgrade(source, "--dry-run --strict")
    assert.same({ 1, text }, { code, out:match(text) })
    local follower, err = cluster:leader() % 3 + 1
    code, out, err = upgrade(source, "--no-backup", follower)
    assert.same({ 0, text }, { code, err:match(text) })
    assert.matches(('"after":%d'):format(full.after), out)
    assert.equal("full", (select(3, client:propose { "fill", 0, 0 })))
    assert.is_nil(dry_run(source .. "-- it stays full").full)
  end)

  it("converts twice only if the state has shared tables", function()
    start(items "{}" .. [[function S.command:share()
      self.items[2] = self.items[1]
    end]])
    local function steps()
      local texts = {}
      dry_run(items "{}" .. "function S.command:share() end " .. migrate "",
        { on_step = function(text) texts[#texts + 1] = text end })
      return table.concat(texts, "\n")
    end
    assert.is_nil(steps():find "shared tables")
    assert(client:propose { "share" })
    assert.matches("converting the state\n.*shared tables", steps())
  end)
end)
