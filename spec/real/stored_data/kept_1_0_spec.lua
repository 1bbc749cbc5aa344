-- SPDX-License-Identifier: MIT
--
-- Opens the services of version 1.0.0, as each release has stored them. Never
-- change an archive; spec/fixture/services/93dc9ac4/make.lua says what it has.
--
-- A real member opens and upgrades each state. Its snapshot then goes on in a
-- rig, which has a clock of its own.

local Cluster = require "spec.real.cluster"
local kept = require "spec.services.kept"
local raft = require "raft"
local semantics = require "raft.machine.semantics"
local version = require "raft.internal.member.upgrade.version"

local FIXTURE = "spec/fixture/services/93dc9ac4"
local MACHINES = { services = "raft.services", shop = FIXTURE .. "/shop.lua" }
local USERS = { directory = { "ann", "bob" }, backup = { "ann" } }
local STORED = {
  { release = "93dc9ac4", semantics = 4, source = "directory" },
  { release = "93dc9ac4", semantics = 4, source = "backup" },
  { release = "1.1.0", semantics = 5, source = "directory" },
  { release = "1.1.0", semantics = 5, source = "backup" },
  { release = "1.2.0", semantics = 6, source = "directory" },
  { release = "1.2.0", semantics = 6, source = "backup" },
  { release = "1.3.0", semantics = 7, source = "directory" },
  { release = "1.3.0", semantics = 7, source = "backup" },
  { release = "1.4.0", semantics = 8, source = "directory" },
  { release = "1.4.0", semantics = 8, source = "backup" },
  { release = "1.5.0", semantics = 8, source = "directory" },
  { release = "1.5.0", semantics = 8, source = "backup" },
  { release = "1.6.0", semantics = 8, source = "directory" },
  { release = "1.6.0", semantics = 8, source = "backup" },
  { release = "1.7.0", semantics = 8, source = "directory" },
  { release = "1.8.0", semantics = 8, source = "directory" },
  { release = "1.9.0", semantics = 8, source = "directory" },
  { release = "1.10.0", semantics = 8, source = "directory" },
  { release = "2.0.0", semantics = 9, source = "directory" },
  { release = "2.1.0", semantics = 10, source = "directory" },
}
local MINUTE = 60 * 1000 * 1000

describe("a stored service", function()
  local dir, data, node, client, rig, stored

  before_each(function()
    dir, node, client, rig = Cluster.folder(), nil, nil, nil
  end)

  after_each(function()
    for _, open in pairs { client, node, rig and rig.machine } do
      open:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  local function serve(name, row, is_upgraded)
    stored = row
    assert.same({ 0, "" }, { Cluster.sh(("tar xzmf %s/../%s.tar.gz -C %s")
      :format(FIXTURE, row.release, dir)) })
    data = kept.data(dir .. "/" .. name, row.source)
    node = assert(raft.node { dir = data, limits = kept.LIMITS,
      listen = Cluster.host() .. ":7101" })
    client = assert(raft.client { node:address(), timeout = "60s" })
    assert(client:propose { "line.leave", "no ticket" })
    if is_upgraded then -- the option mends the shop's timer 'bill'
      assert(raft.admin(data):upgrade { machine = MACHINES[name],
        set_options = name == "shop" and { currency = "EUR" }
          or { claim = "2h" }, backup = false, add_rollback = true })
    end
  end

  local function go_on_in_rig(is_upgraded)
    client:close()
    local applied, ends = select(2, node:status()).applied, Cluster.now() + 60
    repeat -- an upgrade starts a snapshot of its own
      local ok, message = raft.admin(data):snapshot()
      assert(ok or Cluster.now() < ends, message)
      node:step "5ms"
    until select(2, node:status()).snapshot_index >= applied
    node:close()
    rig = kept.rig(data)
    assert.equal(is_upgraded and semantics.NEWEST or stored.semantics,
      version.decode(rig.machine:code()).semantics)
  end

  local function events(topic)
    local list = {}
    for i, event in ipairs(assert(rig:ask("events", topic, "0-0")).events) do
      list[i] = event.value
    end
    return list
  end

  local function failed(kind)
    local keys = {}
    for i, timer in ipairs(rig:ask("timers.failed", { kind = kind }).timers) do
      keys[i] = timer.key
    end
    return keys
  end

  -- A snapshot of semantics 4 makes an integer of 5.0, and so does an upgrade
  -- from it. Only the replay of bob's command gives a float.
  local function check_price(user, is_upgraded)
    local price = 5
    if stored.semantics >= 5 or (user == "bob" and not is_upgraded) then
      price = 500 / 100
    end
    assert.equal(price .. "", (select(2, client:query { "price", user })))
  end

  local function check_shop(users, is_upgraded)
    -- With rollback, a timer that has failed has not counted its run.
    local failures = stored.semantics < semantics.SINCE.rollback and 1 or 0
    rig:pass(MINUTE)
    for i, user in ipairs(users) do
      assert.equal(7, rig:run("top_up", user, 4))
      assert.same({ credit = 7, has_plan = true, order = { true, false },
        ticket = { false, true } }, rig:ask("user", user, "paid"))
      assert.equal(failures + (is_upgraded and 1 or 0),
        rig:ask("runs", "bill")[user] or 0)
      assert.equal(failures, rig:ask("runs", "expire")[user] or 0)
      if is_upgraded then
        assert.equal(user .. " pays in EUR", events("bills")[i])
      end
    end
    assert.same(users, events "users")
    assert.same(users, failed "expire")
    assert.same(is_upgraded and {} or users, failed "bill")
  end

  local function check_services(users, known)
    rig:pass(115 * MINUTE)
    for _, user in ipairs(users) do
      assert.equal(known[user].lease, rig:ask("get", "hosts/" .. user).lease)
      assert.is_true(rig:run("renew", user, known[user].renewed, "5h"))
      assert.is_false(rig:ask("line.turn", known[user].ticket))
      assert.equal("first", rig:run("take", user, "9h").value)
    end
    rig:pass(10 * MINUTE)
    rig:pass(MINUTE)
    for i, user in ipairs(users) do
      local own, slot = known[user], { "acquire_slot", user, "next", "9h", 2 }
      assert.is_false(rig:run("lease.renew", own.lease))
      assert.equal(0, rig:ask("get", "hosts/" .. user).revision)
      assert.equal("hosts/" .. user, events("changes")[i].key)
      assert.is_false(rig:run("renew", user, own.expiring, "5h"))
      assert.is_true(rig:run("line.try", slot, own.ticket).result > own.renewed)
      assert.is_not_nil(rig:run("line.try", slot).ticket)
    end
    assert.equal(2 * #users, #events "changes")
  end

  for _, row in ipairs(STORED) do
    for _, how in ipairs { "as it is", "after an upgrade" } do
      local is_upgraded, users = how ~= "as it is", USERS[row.source]
      local title = ("of %s goes on from its %s %s: "):format(row.release,
        row.source, how)

      it(title .. "links, numbers and failed timers", function()
        serve("shop", row, is_upgraded)
        for _, user in ipairs(users) do
          check_price(user, is_upgraded)
        end
        go_on_in_rig(is_upgraded)
        check_shop(users, is_upgraded)
      end)

      it(title .. "leases and semaphores", function()
        serve("services", row, is_upgraded)
        go_on_in_rig(is_upgraded)
        check_services(users, kept.known(dir .. "/services"))
      end)
    end
  end
end)
