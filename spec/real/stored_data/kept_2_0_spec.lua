-- SPDX-License-Identifier: MIT
--
-- Opens what version 2.0.0 stored under semantics 9. Never change the archive;
-- spec/fixture/services/2.0.0/make.lua says what it holds.

local Member = require "spec.real.stored_data.kept_member"
local Site = require "spec.real.peers.site"
local kept = require "spec.services.kept"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local version = require "raft.internal.member.upgrade.version"

local MINUTE = 60 * 1000 * 1000
local DAY = 24 * 60 * MINUTE

describe("a service of version 2.0.0", function()
  local member, rig

  before_each(function()
    member, rig = Member.unpack("2.0.0", "bakery"), nil
  end)

  after_each(function()
    if rig then
      rig.machine:close()
    end
    member:close()
  end)

  local function check_values(ask)
    assert.same({ true, true, "table", "true", "float" }, ask "ring")
    assert.same({ rye = 2 }, ask "prices")
    assert.equal(3, ask("search", "RYE"))
    assert.same({ fails = { 4 } }, ask("field", "visits"))
    assert.is_nil(ask("field", "rung")[1])
    local events = ask("mirror", "", member.known.cursor).events
    assert.same({ 1, "closed" }, { #events, events[1].value })
  end

  local function ask_rig(...)
    return rig:ask(...)
  end

  local function ask_member(...)
    return (select(2, assert(member.client:query { ... })))
  end

  local function counts()
    local all = rig:ask("counts", "orders")
    return { all.free, all.taken, all.delayed }
  end

  local function has_permit(period)
    return rig:run("line.try", { "permit", "flour", 2, period }).result ~= nil
  end

  -- The times are at most some minutes shorter than they were at first.
  local function check_times()
    rig:run("beat", false)
    rig:pass(50 * MINUTE)
    assert.same({ false, true }, { has_permit "1h", has_permit "3h" })
    local rung = #rig:ask("field", "rung")
    rig:pass(11 * MINUTE)
    assert.equal("oven", rig:ask("field", "rung")[rung + 1])
    assert.same({ true, false }, { has_permit "1h", has_permit "3h" })
    assert.same({ 7, 1, 1 }, counts())
    rig:pass(60 * MINUTE)
    assert.same({ 8, 0, 1 }, counts())
    rig:pass(20000 * DAY)
    assert.same({ 9, 0, 0 }, counts())
    assert.equal(1, rig:run("take", "orders", "1h").value)
  end

  it("has all that is new in its snapshot", function()
    rig = kept.rig(member.folder .. "/data")
    local code = version.decode(rig.machine:code())
    assert.same({ 9, { last_number = "keep", prices = "reset" } },
      { code.semantics, code.variables })
    assert.same({ layout = 4, unstarted = 2, has_held = true, jobs = 9,
      is_open = true, is_edited = true, permits = { ["5 flourp3600000000/"] = 2,
        ["5 flourp10800000000/"] = 1 } }, rig:ask "inside")
    check_values(ask_rig)
    assert.same({ nil, "indexing" }, { rig:run "count" })
    assert.is_false(rig:ask("line.turn", member.known.ticket))
    assert.equal(3, rig:run("number", "roll"))
    check_times()
  end)

  for _, start in ipairs { "snapshot", "first entry" } do
    it("replays to the same results from its " .. start, function()
      if start == "first entry" then
        shell.run("rm %s/data/snapshot-*", member.folder)
      end
      member:serve "directory"
      assert.is_nil(member:status().replay_differs_from)
      assert.equal(member.known.rounds, ask_member("field", "rounds"))
      check_values(ask_member)
    end)
  end

  for _, source in ipairs { "directory", "backup" } do
    it("goes on after an upgrade, #long from its " .. source, function()
      local client = member:serve(source)
      assert(client:propose { "beat", false })
      assert(raft.admin(member.data):upgrade { machine = member.file,
        set_options = { bad_weight = raft.null }, backup = false,
        rebuild_indexes = true, variables = { ["*"] = "keep" } })
      assert.equal(4, select(2, client:propose({ "count" }, { wait = "1min" })))
      assert.same({ true, 2 },
        { client:propose({ "number", "rye" }, { key = "rye" }) })
      assert.same({ true, 3 }, { client:propose { "number", "roll" } })
      rig = member:go_on_in_rig()
      for _ = 1, 10 do
        rig:pass(10000)
      end
      assert.same({ fails = { 4, 8, 12 }, waits = { 3, 6, 9, 12 } },
        rig:ask("field", "visits"))
      assert.same({ 4 }, rig:ask("field", "rung"))
      assert.is_true(rig:ask("line.turn", member.known.ticket))
      assert.same({ true, true, "table", "true", "float" }, rig:ask "ring")
      check_times()
    end)
  end
end)

-- The logs name fixed addresses, so two Luas cannot run this at once.
describe("peers of version 2.0.0 #once", function()
  local site, stored

  before_each(function()
    site = Site.new()
    shell.run("tar xzmf spec/fixture/services/2.0.0.tar.gz -C %s peers",
      site.dir)
    stored = site.dir .. "/peers"
    function site.at(_, n) return "127.27.0.1:" .. 7190 + n end
    site.addresses = { site:at(1), site:at(2), site:at(3) }
    site.options, site.needs_permit = { tls = false }, true
  end)

  after_each(function() site:close() end)

  local function place(name, n)
    shell.run("mv %s/%s %s", stored, name, site:dir_of(n))
  end

  local function await_trouble(n, name)
    site:wait(name, function()
      for _, trouble in ipairs(site:status(n).troubles) do
        if trouble.name == name then
          return true
        end
      end
    end)
  end

  it("bootstrap a cluster with their stored permit", function()
    place("permitted", 1)
    site:found()
  end)

  it("still wait for a second voter after a restore", function()
    place("alone", 1)
    assert(site:run(1))
    await_trouble(1, "single_voter")
    assert(site:run(2))
    site:await "1 2"
    assert.same({ true, 1 }, { site:client_of(1):query { "get", "x" } })
  end)

  it("know the cluster that a recovery has made of theirs", function()
    for n, name in ipairs { "recovered", "old" } do
      place(name, n)
      assert(site:start(n, { tls = false, listen = site:at(n) }))
    end
    await_trouble(2, "superseded")
    assert.same({ true, 1 }, { site:client_of(1):query { "get", "x" } })
  end)
end)
