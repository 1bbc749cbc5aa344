-- SPDX-License-Identifier: MIT
--
-- Which revision of the sandbox real clusters get without asking.

local Cluster = require "spec.real.cluster"
local Project = require "spec.lua.libraries.project"
local earlier = require "spec.support.earlier"
local input = require "raft.support.input"
local raft = require "raft"
local request = require "raft.admin.request"
local version = require "raft.upgrade.version"
local workshop = require "spec.support.workshop"

local NEWEST = require("raft.machine.semantics").NEWEST
local PRINTS = workshop.around "print('got', command) return command"
local SERVICE = [[
  local raft = require "raft"
  local S = require("raft.service").new()
  function S:init() %s end
  function S.timer:ring() self.has_rung = true end
  function S.question:rang() return self.has_rung end
  function S.question:is_empty() return raft.is_empty {} end
  return S]]

local function new_cluster(member, source)
  local cluster = Cluster.new { member = member }
  finally(function () cluster:close() end)
  if source then
    member.machine = workshop.write(source, cluster.dir .. "/machine.lua")
  end
  return cluster
end

local function semantics_of(cluster)
  local leader = cluster:wait("a version", function ()
    local id, status = cluster:leader()
    return (status.machine_version or 0) > 0 and id
  end)
  local _, now = assert(request.send(raft.admin(cluster:dir_of(leader)),
    "version", {}, 60e6))
  return version.decode(now.code).semantics
end

local function write(cluster)
  local client = cluster:client()
  assert(client:propose { "set", "a", 1 })
  client:close()
end

describe("the newest semantics #once", function ()
  it("come with a new cluster, whose members print once", function ()
    local cluster = new_cluster({}, PRINTS)
    cluster:start_all()
    cluster:ready()
    local client = cluster:client()
    assert(client:propose "first")
    cluster:await_log(2, 'machine.print index=%d+ text="got first"')
    cluster:kill(2)
    cluster:start(2)
    cluster:ready()
    assert(client:propose "second")
    client:close()
    cluster:await_log(2, "got second")
    assert.equal(1, select(2, cluster:log_of(2):gsub("got first", "")))
    assert.is_falsy(cluster:status(2).has_ticks)
  end)

  it("wait for an upgrade if a member was not heard", function ()
    local cluster = new_cluster { machine = "raft.kv" }
    cluster:start(1)
    cluster:start(2)
    write(cluster)
    assert.equal(2, semantics_of(cluster))
    cluster:start(3)
    cluster:ready()
    local function status(flag)
      return (select(2, cluster:luaraft("status --to %s %s",
        cluster.addresses[1], flag)))
    end
    local CURE = "version 1 has semantics 2; luaraft upgrade brings " .. NEWEST
    cluster:await_log(1, CURE)
    assert.matches(CURE .. '.*require "raft.semantics_' .. NEWEST, status "")
    assert.matches(CURE .. ".*raft.is_empty.*keeps floats", status "--long")
    assert(raft.admin(cluster:dir_of(1))
      :upgrade { machine = "raft.kv", backup = false })
    assert.equal(NEWEST, semantics_of(cluster))
    assert.not_matches("semantics", status "--long")
  end)

  it("reach the file of luaraft new while a member is absent", function ()
    local cluster = new_cluster({},
      input.read "lua/raft/cli/begin/template/seats.txt")
    cluster:start(1)
    cluster:start(2)
    local client = cluster:client()
    assert(client:propose { "book", "A3", "ann" })
    client:close()
    assert.equal(NEWEST, semantics_of(cluster))
    cluster:start(3)
    cluster:settle()
  end)

  it("are not taken away by an upgrade without a warning", function ()
    local cluster = new_cluster { machine = "raft.kv" }
    cluster:start_all()
    local newest = semantics_of(cluster)
    local admin = raft.admin(cluster:dir_of((cluster:ready())))
    local _, now = assert(request.send(admin, "version", {}, 60e6))
    local _, code = assert(raft.core.decode(now.code))
    code.semantics = 5
    assert(request.send(admin, "upgrade",
      { { code = select(2, raft.core.encode(code)) } }, 60e6))
    for id = 1, 3 do
      cluster:await_log(id, ("version 2 of the machine lowers the semantics"
        .. " from %d to 5"):format(newest))
      assert.not_matches("version 1 of the machine lowers", cluster:log_of(id))
    end
  end)

  it("answer questions until the last member brings them", function ()
    local cluster = new_cluster({}, SERVICE:format "")
    cluster:start(1)
    cluster:start(2)
    local client = cluster:client()
    assert.is_true((select(2, assert(client:query { "is_empty" }))))
    client:close()
    assert.is_true(select(2, cluster:ready()).machine_version_deferred)
    cluster:start(3)
    assert.equal(NEWEST, semantics_of(cluster))
  end)

  it("are not awaited by a timer of init", function ()
    local cluster = new_cluster({}, SERVICE:format 'self:after("1ms", "ring")')
    cluster:start(1)
    cluster:start(2)
    local client = cluster:client()
    cluster:wait("the timer", function ()
      return select(2, client:query { "rang" }) == true
    end, client)
    client:close()
    assert.equal(4, semantics_of(cluster))
  end)

  it("are awaited without a trouble, until an upgrade", function ()
    local cluster = new_cluster { machine = "raft.services",
      machine_options = { claim = "2s" } }
    cluster:start(1)
    cluster:start(2)
    local follower = 3 - cluster:ready()
    for id = 1, 2 do
      local status = cluster:wait("the age of troubles", function ()
        local now = cluster:status(id)
        return now and (now.leader_age_us or 0) > 5e6 and now
      end)
      assert.is_true(status.machine_version_deferred)
      for _, trouble in ipairs(status.troubles) do
        assert.not_matches("version", trouble.text)
      end
    end
    local admin = raft.admin(cluster:dir_of(follower))
    assert(admin:upgrade { machine = "raft.services", dry_run = true })
    local _, done = assert(admin:upgrade { machine = "raft.services" })
    assert.same({ 1, false }, { done.number, done.changed })
    assert.equal(4, semantics_of(cluster))
  end)

  it("are not awaited by a member without the file", function ()
    local cluster = Cluster.new { count = 5 }
    finally(function () cluster:close() end)
    for id = 1, 3 do
      cluster:start(id, nil, { machine = "raft.kv" })
    end
    cluster:ready()
    cluster:start(4)
    assert.equal(2, semantics_of(cluster))
    cluster:ready()
  end)

  it("are not given to a new cluster that holds its features", function ()
    local cluster = new_cluster { machine = "raft.services" }
    -- Other options delay version 1 until format 2 has been agreed on.
    cluster:start(1)
    cluster:start(2, nil, { machine_options = { claim = "2s" } })
    cluster:wait("format 2", function ()
      return (cluster:status(1) or {}).format == 2
    end)
    cluster:kill(2)
    cluster:start(2, nil, { hold_features = true })
    assert.equal(3, semantics_of(cluster))
  end)

  it("are left out for a file that fails under them", function ()
    local cluster = new_cluster({}, workshop.around("",
      "assert(not pcall(function() return os.clock end))"))
    cluster:start_all()
    assert.equal(2, semantics_of(cluster))
  end)

  -- Member 1 leads.
  for _, case in ipairs {
    { id = 1, release = "1.0.0", commit = "93dc9ac4", semantics = 4 },
    { id = 2, release = "1.0.0", commit = "93dc9ac4", semantics = 4 },
    { id = 1, release = "1.1.0", commit = "6fdb346d", semantics = 5 },
    { id = 2, release = "1.1.0", commit = "6fdb346d", semantics = 5 },
    { id = 1, release = "1.2.0", commit = "3da71b98", semantics = 6 },
    { id = 2, release = "1.2.0", commit = "3da71b98", semantics = 6 },
    { id = 1, release = "1.3.0", commit = "3ca9a472", semantics = 7 },
    { id = 2, release = "1.3.0", commit = "3ca9a472", semantics = 7 },
  } do
    it(("are %d while member %d runs %s #full"):format(case.semantics, case.id,
      case.release), function ()
      local old, old_id = earlier.build(case.commit), case.id
      local cluster = Cluster.new { steady = true,
        member = { machine = "raft.kv" } }
      finally(function () cluster:close() end)
      local function start(more)
        cluster:kill(old_id)
        cluster:start(old_id, nil, more)
      end
      local function upgrade(round)
        cluster:ready()
        assert(raft.admin(cluster:dir_of(3)):upgrade { backup = false,
          machine = "raft.kv", machine_options = { round = round } })
        return semantics_of(cluster)
      end
      old:start(cluster, old_id)
      cluster:start(3 - old_id)
      cluster:start(3)
      assert.equal(case.semantics, semantics_of(cluster))
      assert.equal(case.semantics, upgrade(1))
      start { hold_features = true }
      assert.equal(case.semantics, upgrade(2))
      cluster:kill(old_id)
      old:start(cluster, old_id)
      assert.equal(case.semantics, upgrade(3))
      start()
      assert.equal(NEWEST, upgrade(4))
    end)
  end

  it("are 5 with lua_modules, which reach a member of 1.1.0 #full", function ()
    local old = earlier.build "6fdb346d"
    local cluster = new_cluster({},
      "pcall(require, 'lib')" .. SERVICE:format "")
    Project.new(cluster.dir):put(Project.SHARE .. "lib.lua", "return 1")
    old:start(cluster, 3)
    cluster:start(1)
    cluster:start(2)
    assert.equal(5, semantics_of(cluster))
    cluster:ready()
    local code, _, printed = cluster:luaraft("upgrade --dir %s %s",
      cluster:dir_of(1), workshop.write([[
        local S, lib = require("raft.service").new(), require "lib"
        function S.command:set() print("got", lib) end
        return S]], cluster.dir .. "/next.lua"))
    assert.equal(0, code, printed)
    assert.matches("warning: the libraries .* get semantics 5", printed)
    write(cluster)
    cluster:await_log(3, "got 1")
    assert.equal(5, semantics_of(cluster))
  end)

  it("are not given beside a member of commit c24d013f #full", function ()
    local old = earlier.build "c24d013f"
    local cluster = new_cluster { machine = "raft.kv" }
    cluster:start(1)
    cluster:start(2)
    cluster:leader()
    old:start(cluster, 3)
    assert.equal(2, semantics_of(cluster))
    cluster:ready()
    assert(raft.admin(cluster:dir_of(1)):upgrade { backup = false,
      machine = "raft.kv", machine_options = { changed = true } })
    assert.equal(2, semantics_of(cluster))
    cluster:ready()
  end)
end)
